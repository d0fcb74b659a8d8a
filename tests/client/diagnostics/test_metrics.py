"""Tests that `metrics()` uses the same names as the Java client."""

from ottla.client import MetricName
from ottla.client.blocking import Consumer, Producer


def test_a_producer_counts_written_records(ottla_servers: str, topic: str) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer:
        for _ in range(3):
            producer.enqueue(topic, "72")
        producer.flush()
        metrics = producer.metrics()
    assert metrics[MetricName("record-send-total", "producer-metrics")] == 3
    assert metrics[MetricName("buffer-available-bytes", "producer-metrics")] == 33_554_432
    assert MetricName("request-latency-avg", "producer-node-metrics", subject="node-1") in metrics


def test_a_consumer_reports_its_lag(ottla_servers: str, topic: str) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer:
        for _ in range(3):
            producer.send(topic, "72")
    with Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
        next(consumer)
        assert consumer.metrics()[MetricName("records-lag-max", "consumer-fetch-manager-metrics")] == 2
