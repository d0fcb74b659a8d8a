import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.UUID;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.LongSerializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.serialization.UUIDSerializer;

/** Reads lines such as `Long:72`, and prints the bytes from Kafka's serializer in hexadecimal. */
public class Serialize {
    public static void main(String[] arguments) throws Exception {
        for (String line : new String(System.in.readAllBytes(), StandardCharsets.UTF_8).split("\n")) {
            String[] parts = line.split(":", 2);
            System.out.println(HexFormat.of().formatHex(serialize(parts[0], parts[1])));
        }
    }

    private static byte[] serialize(String type, String text) {
        return switch (type) {
            case "String" -> new StringSerializer().serialize("topic", text);
            case "UUID" -> new UUIDSerializer().serialize("topic", UUID.fromString(text));
            case "Long" -> new LongSerializer().serialize("topic", Long.parseLong(text));
            case "ByteArray" -> new ByteArraySerializer().serialize("topic", HexFormat.of().parseHex(text));
            default -> throw new IllegalArgumentException(type);
        };
    }
}
