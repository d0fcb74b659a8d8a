"""Serves this worker's connector and task metrics at `GET /metrics`, under Strimzi's names."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from typing import Final

from ottla.client.connecting.cluster import TRAFFIC
from ottla.connect.core.status_state import State
from ottla.connect.herder.supervisor import SupervisedTask
from ottla.connect.rest.context import Context
from ottla.metrics.prometheus import Family, Labels, counter, gauge
from ottla.web.messages import Request, Response
from ottla.web.metrics import metrics_response

_Sample = tuple[Labels, float]
_LABEL_LENGTH_MAX: Final = 1_000


async def get_metrics(context: Context, _: Request) -> Response:
    return metrics_response(
        [
            *_connectors(context),
            *_tasks(context),
            *_task_counts(context),
            *_clients(context),
            _certificates(context),
        ]
    )


def _connectors(context: Context) -> Iterator[Family]:
    state = context.state
    statuses = ((name, state.statuses.statuses.get(name)) for name in sorted(state.configs.connectors))
    here: list[_Sample] = [
        ({"connector": name, "status": status.state.lower()}, 1)
        for name, status in statuses
        if status is not None and status.worker_id == state.worker_id
    ]

    yield gauge("kafka_connect_worker_connector_count", "Connectors of this worker.", len(here))
    yield gauge("kafka_connect_connector_status", "Always 1. The label is the state.", here)
    yield gauge("kafka_connect_coordinator_assigned_connectors", "Connectors of this worker.", len(here))
    yield gauge(
        "kafka_connect_worker_rebalance_rebalancing", "1 without an assignment.", int(state.plan is None)
    )

    facts: dict[str, Callable[[str], str]] = {
        "connector_class": lambda name: state.configs.connectors[name].properties.get("connector.class", ""),
        "connector_version": lambda name: state.statuses.statuses[name].version or "unknown",
        "connector_type": context.type_of,
    }
    names = [str(labels["connector"]) for labels, _ in here]
    for label, read in facts.items():
        yield gauge(
            f"kafka_connect_connector_{label}",
            "Always 1.",
            [({"connector": name, label: read(name)}, 1) for name in names],
        )


def _state_of(task: SupervisedTask) -> str:
    return (State.UNASSIGNED if task.status is None else task.status.state).lower()


def _task_counts(context: Context) -> Iterator[Family]:
    """Yield each connector's task counts, by state.

    A failing task still counts as failed while it is restarted automatically. Otherwise, an alert with a
    minimum duration would never fire.
    """
    counts = defaultdict[str, Counter[str]](Counter)
    for task, supervised in context.herder.supervisor.tasks.items():
        counts[task.connector].update(["total", "failed" if supervised.is_failing else _state_of(supervised)])
    for state in ("total", "running", "paused", "failed", "unassigned", "destroyed", "restarting"):
        yield gauge(
            f"kafka_connect_worker_connector_{state}_task_count",
            "The connector's tasks on this worker.",
            [({"connector": connector}, by_state[state]) for connector, by_state in counts.items()],
        )


def _clients(context: Context) -> Iterator[Family]:
    tasks = context.herder.supervisor.tasks
    processes = {
        "worker": TRAFFIC,
        **{str(task): running.traffic for task, running in tasks.items() if running.traffic},
    }
    for kind in TRAFFIC:
        totals = [({"clientid": name}, traffic[kind]) for name, traffic in processes.items()]
        yield gauge(
            f"kafka_{kind}_connection_count",
            "Open connections.",
            [(labels, total.connections) for labels, total in totals],
        )
        yield counter(
            f"kafka_{kind}_outgoing_byte_total",
            "Bytes sent.",
            [(labels, total.sent_bytes) for labels, total in totals],
        )
        yield counter(
            f"kafka_{kind}_incoming_byte_total",
            "Bytes received.",
            [(labels, total.received_bytes) for labels, total in totals],
        )


def _certificates(context: Context) -> Family:
    """Report certificate expiry with the same metric as the nodes use, so one alert covers both."""
    expiries: list[_Sample] = [
        ({"connector": task.connector, "task": task.task, "subject": subject}, expiry_s)
        for task, supervised in context.herder.supervisor.tasks.items()
        for subject, expiry_s in supervised.progress.certificate_expiries.items()
    ]
    text = "When a listener's certificate, or a CA certificate in its chain, expires."
    return gauge("ottla_certificate_expiry_timestamp_seconds", text, expiries)


def _tasks(context: Context) -> Iterator[Family]:
    states: list[_Sample] = []
    skipped: list[_Sample] = []
    outages: list[_Sample] = []
    stalls: list[_Sample] = []
    waits: list[_Sample] = []
    duplicates: list[_Sample] = []
    warnings: list[_Sample] = []
    lags: list[_Sample] = []
    records: dict[str, list[_Sample]] = {"source": [], "sink": [], "unknown": []}

    for task, supervised in context.herder.supervisor.tasks.items():
        labels: Labels = {"connector": task.connector, "task": task.task}
        states.append(({**labels, "status": _state_of(supervised)}, 1))
        records[context.type_of(task.connector)].append((labels, supervised.progress.records))
        skipped.append((labels, supervised.progress.failed_records))
        outages.append((labels, int(supervised.progress.outage is not None)))
        if context.type_of(task.connector) == "source":
            duplicates.append((labels, supervised.progress.duplicates))
        warning = context.without_secrets(task.connector, supervised.progress.warning or "")
        warnings.append(({**labels, "warning": warning[:_LABEL_LENGTH_MAX]}, 1) if warning else (labels, 0))
        stalls.append((labels, int(supervised.stall is not None)))
        for (topic, partition), offset, since_ms, error_class, _ in supervised.waiting_records:
            place: Labels = {"topic": topic, "partition": partition, "offset": offset}
            waits.append(({**labels, **place, "error_class": error_class}, since_ms // 1000))
        if supervised.progress.lag is not None:
            lags.append((labels, supervised.progress.lag))

    yield gauge("kafka_connect_worker_task_count", "Tasks of this worker.", len(states))
    yield gauge("kafka_connect_coordinator_assigned_tasks", "Tasks of this worker.", len(states))
    yield gauge("kafka_connect_connector_task_status", "Always 1. The label is the state.", states)
    yield counter(
        "kafka_connect_source_task_source_record_write_total",
        "Source records that Kafka has acknowledged.",
        records["source"],
    )
    yield counter(
        "kafka_connect_sink_task_sink_record_send_total", "Records that a sink has written.", records["sink"]
    )
    yield gauge(
        "kafka_connect_task_error_total_records_skipped",
        "Records that were skipped, or became dead letters.",
        skipped,
    )
    yield gauge(
        "kafka_connect_task_error_total_record_failures", "Failed records that were tolerated.", skipped
    )
    yield counter("ottla_connect_source_task_duplicates_total", "Duplicates that were dropped.", duplicates)
    yield gauge(
        "ottla_connect_task_outage", "1 while the task is retrying a call that raised Retry.", outages
    )
    yield gauge("ottla_connect_task_warning", "1 while a running task needs an operator.", warnings)
    yield gauge("ottla_connect_task_stalled", "1 while the task has work but is not making progress.", stalls)
    yield gauge("ottla_connect_task_waiting_since_seconds", "When a waiting record was first tried.", waits)
    yield gauge("ottla_connect_sink_task_lag", "Records waiting to be written by a sink.", lags)
