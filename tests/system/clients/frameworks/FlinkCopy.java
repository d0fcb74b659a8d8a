import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies `orders` to `copies` exactly once. The order 150 fails once, so Flink returns to a checkpoint. */
public class FlinkCopy implements MapFunction<String, String> {
    private static final AtomicBoolean HAS_FAILED = new AtomicBoolean();

    @Override
    public String map(String order) {
        if (order.equals("150") && !HAS_FAILED.getAndSet(true)) {
            throw new IllegalStateException("planned failure");
        }
        return order;
    }

    public static void main(String[] arguments) throws Exception {
        var source = KafkaSource.<String>builder()
            .setBootstrapServers(arguments[0])
            .setTopics("orders")
            .setGroupId("flink")
            .setProperty("isolation.level", "read_committed")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        var sink = KafkaSink.<String>builder()
            .setBootstrapServers(arguments[0])
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("flink")
            .setProperty("transaction.timeout.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic("copies")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();
        var local = Configuration.fromMap(Map.of(
            "rest.bind-address", "127.0.0.1",
            "jobmanager.bind-host", "127.0.0.1",
            "taskmanager.bind-host", "127.0.0.1"));
        var environment = StreamExecutionEnvironment.createLocalEnvironment(1, local).enableCheckpointing(1000);
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "orders").map(new FlinkCopy()).sinkTo(sink);
        environment.execute();
    }
}
