import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;

/**
 * Counts records by key and minute, until its standard input is closed.
 *
 * It writes each new count of `lines`, and only the final counts of `pulses`.
 */
public class BeatsPerMinute {
    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", arguments[0]);
        properties.put("state.dir", arguments[1]);
        properties.put("application.id", "beats");
        properties.put("commit.interval.ms", "100");
        properties.put("default.key.serde", Serdes.StringSerde.class);
        properties.put("default.value.serde", Serdes.StringSerde.class);
        properties.put("__emit.interval.ms.kstreams.windowed.aggregation__", "0");
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("lines")
            .groupByKey()
            .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMinutes(1)))
            .count(Materialized.as("per-minute"))
            .toStream((window, count) -> window.key() + "@" + window.window().start())
            .mapValues(Object::toString)
            .to("counts");
        builder.<String, String>stream("pulses")
            .groupByKey()
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofSeconds(90)))
            .emitStrategy(EmitStrategy.onWindowClose())
            .count(Materialized.as("final"))
            .toStream((window, count) -> window.key() + "@" + window.window().start())
            .mapValues(Object::toString)
            .to("final-counts");
        KafkaStreams streams = new KafkaStreams(builder.build(), properties);
        streams.setStateListener((state, before) -> System.out.println(state));
        streams.start();
        System.in.read();
        streams.close(new KafkaStreams.CloseOptions().leaveGroup(true));
    }
}
