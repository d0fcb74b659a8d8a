"""An application counts its work, with the names of Kafka Streams."""

from ottla.streams import MetricName
from tests.client.running import run
from tests.streams.test_running import WordCount


def test_records_are_counted_by_thread_task_node_topic_and_store(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        await words.send("hello big world", "hello")
        app, _ = words.app()
        async with app:
            await words.results(4)
            assert app.metrics()[MetricName("alive-stream-threads", "stream-metrics")] == 1
        expected = {
            MetricName("alive-stream-threads", "stream-metrics"): 0,
            MetricName("task-created-total", "stream-thread-metrics"): 2,
            MetricName("process-total", "stream-thread-metrics"): 6,
            MetricName("process-total", "stream-task-metrics", "1_0"): 4,
            MetricName(
                "process-total", "stream-processor-node-metrics", "0_0", "KSTREAM-SOURCE-0000000000"
            ): 2,
            MetricName("records-consumed-total", "stream-topic-metrics", "0_0", words.lines.name): 2,
            MetricName("records-produced-total", "stream-topic-metrics", "1_0", words.totals.name): 4,
            MetricName("put-total", "stream-state-metrics", "1_0", "word-counts"): 4,
        }
        assert {name: app.metrics()[name] for name in expected} == expected
        assert app.metrics()[MetricName("commit-latency-avg", "stream-thread-metrics")] > 0

    run(work)
