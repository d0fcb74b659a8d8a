import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.header.ConnectHeaders;
import org.apache.kafka.connect.header.Header;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.storage.HeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

/** Answers one line of JSON with another: the keys of a plugin, or a record after converters and a transformation. */
@SuppressWarnings({"unchecked", "rawtypes"})
public class ConnectPlugins {
    static final ObjectMapper JSON = new ObjectMapper();
    static final HexFormat HEX = HexFormat.of();

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            JsonNode question = JSON.readTree(line);
            Object answer;
            try {
                answer = question.isTextual() ? keys(question.asText()) : run(question);
            } catch (RuntimeException error) {
                answer = Map.of("error", error.toString());
            }
            System.out.write(JSON.writeValueAsBytes(answer));
            System.out.println();
        }
    }

    static Object keys(String name) throws Exception {
        Object plugin = Class.forName(name).getConstructor().newInstance();
        var keys = new ArrayList<>();
        for (var key : ((ConfigDef) plugin.getClass().getMethod("config").invoke(plugin)).configKeys().values()) {
            String initial = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : "required";
            keys.add(Arrays.asList(key.name, key.type, initial, key.importance, String.valueOf(key.validator)));
        }
        return keys;
    }

    static Object create(JsonNode plugin) throws Exception {
        Object created = Class.forName(plugin.get("type").asText()).getConstructor().newInstance();
        Map settings = JSON.convertValue(plugin, HashMap.class);
        settings.put("converter.type", "value");
        ((org.apache.kafka.common.Configurable) created).configure(settings);
        return created;
    }

    static Object run(JsonNode test) throws Exception {
        var reader = (HeaderConverter) create(test.get("reader"));
        var writer = (HeaderConverter) create(test.get("writer"));
        var simple = new org.apache.kafka.connect.storage.SimpleHeaderConverter();
        var headers = new ConnectHeaders();
        for (JsonNode each : test.get("headers")) {
            headers.add(each.get(0).asText(), simple.toConnectHeader("", "", bytes(each.get(1))));
        }
        SchemaAndValue key = read(reader, test.get("key")), value = read(reader, test.get("value"));
        Long timestamp = test.get("timestamp").isNull() ? null : test.get("timestamp").asLong();
        var record = new SinkRecord(test.get("topic").asText(), 3, key.schema(), key.value(), value.schema(),
            value.value(), 42, timestamp, TimestampType.CREATE_TIME, headers);
        for (JsonNode step : test.get("steps")) {
            Object plugin = create(step);
            if (plugin instanceof Predicate predicate) return predicate.test(record);
            record = (SinkRecord) ((Transformation) plugin).apply(record);
            if (record == null) return null;
        }
        var result = new ArrayList<Object>(List.of(record.topic()));
        result.add(hex(writer.fromConnectHeader("", "", record.keySchema(), record.key())));
        result.add(hex(writer.fromConnectHeader("", "", record.valueSchema(), record.value())));
        for (Header each : record.headers()) {
            result.add(each.key());
            result.add(hex(simple.fromConnectHeader("", "", each.schema(), each.value())));
        }
        return result;
    }

    static SchemaAndValue read(HeaderConverter reader, JsonNode data) {
        return Objects.requireNonNullElse(reader.toConnectHeader("", "", bytes(data)), SchemaAndValue.NULL);
    }

    static byte[] bytes(JsonNode hex) {
        return hex.isNull() ? null : HEX.parseHex(hex.asText());
    }

    static String hex(byte[] bytes) {
        return bytes == null ? null : HEX.formatHex(bytes);
    }
}
