import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ElectionNotNeededException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs programs for the producer, consumer and admin client, all at the same time and without pauses.
 *
 * <p>Each line of the input is a program: its name and its steps, separated by ";". The output has a line
 * "NAME RESULT" for each step. A program ends at its first exception. `tests/system/differential/programs.py`
 * describes the steps.
 */
public class Sequences {
    static final Duration READ_TIMEOUT = Duration.ofSeconds(90);
    static final String DONE = "done";
    static String bootstrap;
    static Admin admin;

    /** The name of the topic, the group and the transactional id. */
    final String name;
    final KafkaProducer<String, String> plain = producer(Map.of());
    KafkaProducer<String, String> transactional;
    KafkaConsumer<String, String> consumer;
    int partitionCount;
    /** The consumer's positions after its last read, with the marker of that read as metadata. */
    final Map<TopicPartition, OffsetAndMetadata> positions = new HashMap<>();

    public static void main(String[] arguments) throws Exception {
        bootstrap = arguments[0];
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        List<Thread> threads = new BufferedReader(new InputStreamReader(System.in)).lines()
                .map(line -> List.of(line.split(";")))
                .map(words -> new Thread(() -> new Sequences(words.get(0)).run(words.subList(1, words.size()))))
                .toList();
        threads.forEach(Thread::start);
        for (Thread thread : threads) thread.join();
        System.exit(0);
    }

    Sequences(String name) {
        this.name = name;
    }

    void run(List<String> steps) {
        try {
            for (String step : steps) System.out.println(name + " " + perform(step.split(" ")));
        } catch (Exception error) {
            System.out.println(name + " " + error);
            error.printStackTrace();
        }
    }

    String perform(String[] step) throws Exception {
        switch (step[0]) {
            case "create" -> create(Integer.parseInt(step[1]));
            case "write" -> plain.send(record(step[1], step[2]));
            case "begin" -> transactional.beginTransaction();
            case "send" -> transactional.send(record(step[1], step[2]));
            case "flush" -> transactional.flush();
            case "send-offsets" -> transactional.sendOffsetsToTransaction(positions, consumer.groupMetadata());
            case "commit" -> transactional.commitTransaction();
            case "abort" -> transactional.abortTransaction();
            case "replace-producer" -> { return replaceProducer(); }
            case "subscribe" -> subscribe(step[1]);
            case "read" -> { return read(step[1]); }
            case "commit-offsets" -> consumer.commitSync(positions);
            case "list-offsets" -> { return listOffsets(); }
            case "add-partition" -> admin.createPartitions(Map.of(name, NewPartitions.increaseTo(++partitionCount)))
                    .all().get();
            case "delete-records" -> deleteRecords();
            case "move-leader" -> moveLeader(new TopicPartition(name, Integer.parseInt(step[1])), step[2]);
            default -> throw new IllegalArgumentException(step[0]);
        }
        return DONE;
    }

    void create(int partitions) throws Exception {
        partitionCount = partitions;
        admin.createTopics(List.of(new NewTopic(name, partitions, (short) 3))).all().get();
        initTransactions();
    }

    // Producers

    static KafkaProducer<String, String> producer(Map<String, Object> more) {
        Map<String, Object> config = new HashMap<>(more);
        config.putAll(Map.of("bootstrap.servers", bootstrap, "linger.ms", 5));
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    ProducerRecord<String, String> record(String partition, String value) {
        return new ProducerRecord<>(name, Integer.valueOf(partition), null, value);
    }

    void initTransactions() {
        transactional = producer(Map.of("transactional.id", name));
        transactional.initTransactions();
    }

    String replaceProducer() {
        KafkaProducer<String, String> old = transactional;
        initTransactions();
        try (old) {
            old.commitTransaction();
            return DONE;
        } catch (KafkaException error) {
            return error.getClass().getSimpleName();
        }
    }

    // The consumer

    void subscribe(String protocol) {
        if (consumer != null) consumer.close();
        Map<String, Object> config = new HashMap<>(Map.of(
                "bootstrap.servers", bootstrap,
                "group.id", name,
                "group.protocol", protocol,
                "isolation.level", "read_committed",
                "auto.offset.reset", "earliest",
                "enable.auto.commit", false,
                "fetch.max.wait.ms", 100,
                "metadata.max.age.ms", 1000));
        if (protocol.equals("classic")) {
            // The consumer must keep its positions if it learns late of a new partition.
            config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
        }
        consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
    }

    String read(String marker) throws TimeoutException {
        for (int partition = 0; partition < partitionCount; partition++) plain.send(record("" + partition, marker));
        // Only the records of one producer in one partition have a defined order.
        Map<String, List<String>> valuesBySource = new TreeMap<>();
        long deadline = System.nanoTime() + READ_TIMEOUT.toNanos();
        for (int markers = 0; markers < partitionCount; ) {
            if (System.nanoTime() > deadline) throw new TimeoutException("read only " + valuesBySource);
            for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                String source = record.partition() + record.value().substring(0, 1);
                valuesBySource.computeIfAbsent(source, key -> new ArrayList<>())
                        .add(record.partition() + ":" + record.value());
                if (record.value().equals(marker)) {
                    markers++;
                    positions.put(new TopicPartition(name, record.partition()),
                            new OffsetAndMetadata(record.offset() + 1, record.leaderEpoch(), marker));
                }
            }
        }
        return String.join(" ", valuesBySource.values().stream().flatMap(List::stream).toList());
    }

    /** The admin client would skip offsets whose marker is pending. The consumer waits for them. */
    String listOffsets() {
        Set<String> markers = new TreeSet<>();
        consumer.committed(positions.keySet()).forEach((partition, offset) -> {
            if (offset != null) markers.add(partition.partition() + ":" + offset.metadata());
        });
        return String.join(" ", markers);
    }

    // The admin client

    void deleteRecords() throws Exception {
        Map<TopicPartition, RecordsToDelete> ends = new HashMap<>();
        positions.forEach((partition, end) -> ends.put(partition, RecordsToDelete.beforeOffset(end.offset())));
        try {
            admin.deleteRecords(ends).all().get();
        } catch (ExecutionException error) {
            // Rarely, a leader of Apache Kafka does not respond, although all replicas have deleted the records.
            boolean timedOut = error.getCause() instanceof org.apache.kafka.common.errors.TimeoutException;
            if (!timedOut || !Boolean.getBoolean("onlyApacheNodes")) throw error;
            admin.deleteRecords(ends).all().get();
        }
    }

    void moveLeader(TopicPartition partition, String replicas) throws Exception {
        List<Integer> ids = Arrays.stream(replicas.split(",")).map(Integer::valueOf).toList();
        admin.alterPartitionReassignments(Map.of(partition, Optional.of(new NewPartitionReassignment(ids))))
                .all().get();
        Optional<Throwable> error =
                admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).partitions().get().get(partition);
        if (error.isPresent() && !(error.get() instanceof ElectionNotNeededException)) {
            throw new ExecutionException(error.get());
        }
    }
}
