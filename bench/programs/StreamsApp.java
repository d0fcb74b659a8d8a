import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.WindowStore;

/** The applications of stream_apps.py in Java. Arguments: step, bootstrap servers, name and state directory. */
public class StreamsApp {
    public record Reading(long id, String patient, String name, String ward, long bed, long pulse, long oxygen,
                          double temperature, boolean is_alarm, String note) {}

    record Total(long sum, long count) {}

    static final ObjectMapper JSON = new ObjectMapper();
    static final Serde<Reading> READING = Serdes.serdeFrom(
        (topic, reading) -> {
            try {
                return JSON.writeValueAsBytes(reading);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        },
        (topic, data) -> {
            try {
                return JSON.readValue(data, Reading.class);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        });
    static final Serde<Total> TOTAL = Serdes.serdeFrom(
        (topic, total) -> total == null ? null : ByteBuffer.allocate(16).putLong(total.sum).putLong(total.count).array(),
        (topic, data) -> data == null ? null : new Total(ByteBuffer.wrap(data).getLong(), ByteBuffer.wrap(data).getLong(8)));

    /** The store is in memory, because RocksDB would create a database for each minute of the backlog. */
    static KStream<Windowed<String>, String> means(KStream<String, Reading> readings) {
        return readings.groupBy((patient, reading) -> reading.ward, Grouped.with(Serdes.String(), READING))
            .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMinutes(1)))
            .aggregate(() -> new Total(0, 0), (ward, reading, total) -> new Total(total.sum + reading.pulse, total.count + 1),
                Materialized.<String, Total, WindowStore<Bytes, byte[]>>as("means").withValueSerde(TOTAL)
                    .withStoreType(Materialized.StoreType.IN_MEMORY))
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
            .toStream().mapValues(total -> String.valueOf((double) total.sum / total.count));
    }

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
            config.put("producer.transaction.timeout.ms", 60_000);  // measurements pause the process
            config.put("producer.batch.size", 262_144);
            config.put("consumer.max.poll.records", 10_000);
        }
        if (step.equals("count")) config.put("statestore.cache.max.bytes", 0);  // the default is 10 MB
        config.put("auto.offset.reset", "earliest");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> stream = step.equals("means") ? null : builder.stream(name);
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
            case "means" -> means(builder.stream(name, Consumed.with(Serdes.String(), READING)))
                .to(out, Produced.keySerde(WindowedSerdes.timeWindowedSerdeFrom(String.class, 60_000)));
            case "join" -> stream.join(builder.<String, String>table(name + "-table"), (value, other) -> value + " " + other)
                .to(out);
            case "latest" -> stream.toTable(Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("latest"))
                .toStream().to(out);
            default -> throw new IllegalArgumentException(step);
        }
        new KafkaStreams(builder.build(), config).start();
    }
}
