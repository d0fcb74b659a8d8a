import java.util.List;
import java.util.Map;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.MetricsReporter;
import org.apache.kafka.server.telemetry.ClientTelemetryContext;
import org.apache.kafka.server.telemetry.ClientTelemetryExporter;
import org.apache.kafka.server.telemetry.ClientTelemetryExporterProvider;
import org.apache.kafka.server.telemetry.ClientTelemetryPayload;
import org.apache.kafka.shaded.io.opentelemetry.proto.metrics.v1.MetricsData;

/** Starts a node that prints the metrics which clients send to it (KIP-714), one per line. */
public class MetricsReceiver implements MetricsReporter, ClientTelemetryExporterProvider {
    public static void main(String[] arguments) {
        Thread.currentThread().setContextClassLoader(MetricsReceiver.class.getClassLoader());
        kafka.Kafka.main(arguments);
    }

    @Override
    public ClientTelemetryExporter clientTelemetryExporter() {
        return MetricsReceiver::print;
    }

    private static void print(ClientTelemetryContext context, ClientTelemetryPayload payload) {
        try {
            for (var resource : MetricsData.parseFrom(payload.data()).getResourceMetricsList()) {
                for (var label : resource.getResource().getAttributesList()) {
                    System.out.printf("label %s=%s%n", label.getKey(), label.getValue().getStringValue());
                }
                for (var metric : resource.getScopeMetrics(0).getMetricsList()) {
                    var points = metric.hasSum() ? metric.getSum().getDataPointsList() : metric.getGauge().getDataPointsList();
                    System.out.printf("metric %s %s%n", metric.getName(), points.get(0).getAsDouble());
                }
            }
            System.out.printf("pushed terminating=%s%n", payload.isTerminating());
        } catch (Exception error) {
            System.out.printf("invalid metrics: %s%n", error);
        }
    }

    @Override
    public void init(List<KafkaMetric> metrics) {}

    @Override
    public void metricChange(KafkaMetric metric) {}

    @Override
    public void metricRemoval(KafkaMetric metric) {}

    @Override
    public void close() {}

    @Override
    public void configure(Map<String, ?> configs) {}
}
