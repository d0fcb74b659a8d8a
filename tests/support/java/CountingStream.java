import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/** Count words with Kafka Streams, which uses repartition and changelog topics, a state store and transactions. */
public class CountingStream {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> base = Map.of("bootstrap.servers", arguments[0]);
        try (Admin admin = Admin.create(base)) {
            admin.createTopics(List.of(new NewTopic("lines", 2, (short) 1), new NewTopic("counts", 2, (short) 1))).all().get();
        }
        Map<String, Object> text = new HashMap<>(base);
        text.put("key.serializer", StringSerializer.class);
        text.put("value.serializer", StringSerializer.class);
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(text)) {
            for (String line : new String[] {"a b a", "b a", "c"}) {
                producer.send(new ProducerRecord<>("lines", line, line)).get();
            }
        }
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
            .flatMapValues(line -> Arrays.asList(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.with(Serdes.String(), Serdes.String()))
            .count()
            .toStream()
            .to("counts", Produced.with(Serdes.String(), Serdes.Long()));
        Properties properties = new Properties();
        properties.putAll(base);
        properties.put("application.id", "counting");
        properties.put("state.dir", arguments[1]);
        properties.put("processing.guarantee", "exactly_once_v2");
        properties.put("commit.interval.ms", 100);
        properties.put("statestore.cache.max.bytes", 0);
        KafkaStreams streams = new KafkaStreams(builder.build(), properties);
        streams.start();
        Map<String, Object> reading = new HashMap<>(base);
        reading.put("group.id", "check");
        reading.put("auto.offset.reset", "earliest");
        reading.put("isolation.level", "read_committed");
        reading.put("key.deserializer", StringDeserializer.class);
        reading.put("value.deserializer", LongDeserializer.class);
        Map<String, Long> counts = new TreeMap<>();
        try (KafkaConsumer<String, Long> consumer = new KafkaConsumer<>(reading)) {
            consumer.subscribe(List.of("counts"));
            long until = System.currentTimeMillis() + 60_000;
            while (!counts.equals(Map.of("a", 3L, "b", 2L, "c", 1L)) && System.currentTimeMillis() < until) {
                for (ConsumerRecord<String, Long> record : consumer.poll(Duration.ofMillis(200))) {
                    counts.merge(record.key(), record.value(), Math::max);
                }
            }
        }
        streams.close(Duration.ofSeconds(10));
        System.out.println(counts);
    }
}
