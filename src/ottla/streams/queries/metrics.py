"""Exports a process's metrics to Prometheus, under names of the form `kafka_streams_GROUP_NAME`."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Final

from ottla.metrics.prometheus import Family, Labels, counter, gauge
from ottla.metrics.sensors import MetricName

_SUBJECT_LABELS: Final = {
    "stream-processor-node-metrics": "processor_node_id",
    "stream-topic-metrics": "topic",
    "stream-state-metrics": "store",
}
_DECREASING_TOTAL: Final = "restore-remaining-records-total"


def families(application_id: str, values: Mapping[MetricName, float]) -> Iterator[Family]:
    samples = defaultdict[tuple[str, str], list[tuple[Labels, float]]](list)
    for (name, group, task_id, subject), value in values.items():
        labels = {"application_id": application_id, "task_id": task_id}
        labels[_SUBJECT_LABELS.get(group, "subject")] = subject
        samples[group, name].append(({key: text for key, text in labels.items() if text is not None}, value))
    for (group, name), series in sorted(samples.items()):
        family = counter if name.endswith("-total") and name != _DECREASING_TOTAL else gauge
        yield family(f"kafka_streams_{group}_{name}".replace("-", "_"), f"{name} of {group}.", series)
