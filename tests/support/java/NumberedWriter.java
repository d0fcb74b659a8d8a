import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Produces numbered records to all partitions until its input ends, and prints each event: "sent PARTITION NUMBER",
 * "acknowledged PARTITION NUMBER OFFSET". The producer has Kafka's default configuration.
 */
public class NumberedWriter {
    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0], topic = arguments[1], name = arguments[3];
        int partitions = Integer.parseInt(arguments[2]);
        AtomicBoolean stopping = new AtomicBoolean();
        Thread input = new Thread(() -> {
            try {
                while (System.in.read() >= 0) { }
            } catch (java.io.IOException closed) { }
            stopping.set(true);
        });
        input.setDaemon(true);
        input.start();
        try (KafkaProducer<String, String> producer =
                new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
            for (int number = 0; !stopping.get(); number++) {
                int partition = number % partitions, sent = number;
                String value = name + " " + topic + "-" + partition + " " + number;
                say("sent " + partition + " " + number);
                producer.send(new ProducerRecord<>(topic, partition, null, value), (metadata, error) -> {
                    if (error == null) say("acknowledged " + partition + " " + sent + " " + metadata.offset());
                });
                Thread.sleep(2);
            }
        }
    }

    static synchronized void say(String line) {
        System.out.println(line);
    }
}
