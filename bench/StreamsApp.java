import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.WindowStore;

/** The applications of stream_apps.py in Java. Arguments: step, bootstrap servers, name and state directory. */
public class StreamsApp {
    public static void main(String[] arguments) {
        String step = arguments[0], name = arguments[2], out = name + "-out";
        Properties config = new Properties();
        config.put("bootstrap.servers", arguments[1]);
        config.put("application.id", name);
        config.put("state.dir", arguments[3]);
        if (step.equals("defaults")) {
            config.put("commit.interval.ms", 1_000);
        } else {
            config.put("processing.guarantee", "exactly_once_v2");
            config.put("producer.batch.size", 262_144);
            config.put("consumer.max.poll.records", 10_000);
        }
        if (step.equals("count")) config.put("statestore.cache.max.bytes", 0);  // the default is 10 MB
        config.put("auto.offset.reset", "earliest");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> stream = builder.stream(name);
        switch (step) {
            case "map" -> stream.mapValues(value -> value + "!").to(out);
            case "count", "cached", "defaults" -> stream.groupByKey()
                .count(Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("counts"))
                .toStream().to(out, Produced.valueSerde(Serdes.Long()));
            case "windows" -> stream.groupByKey()
                .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMinutes(1)))
                .count(Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("counts")).toStream()
                .to(out, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, 60_000), Serdes.Long()));
            case "wards" -> stream.groupBy((patient, ward) -> ward)
                .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofSeconds(10)))
                .count(Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("counts")).toStream()
                .to(out, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, 60_000), Serdes.Long()));
            case "join" -> stream.join(builder.<String, String>table(name + "-table"), (value, other) -> value + " " + other)
                .to(out);
            case "latest" -> stream.toTable(Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("latest"))
                .toStream().to(out);
            default -> throw new IllegalArgumentException(step);
        }
        new KafkaStreams(builder.build(), config).start();
    }
}
