"""Fixtures that run applications against both Ottla and Apache Kafka."""

from collections.abc import Iterator

import pytest

from ottla.server.config.definitions import TOPOLOGY_DESCRIPTIONS
from ottla.testing import broker
from tests.support.oracle.apache_kafka import apache_kafka

_A_DAY_MS = "86400000"
SETTINGS = {
    # Tests write records with timestamps of 1970, which must not expire. Changelogs of windows set their own
    # retention, so the checks are put off too. For compacted topics, Apache Kafka's cleaner makes them.
    "log_retention_ms": "-1",
    "log_retention_check_interval_ms": _A_DAY_MS,
    "log_cleaner_backoff_ms": _A_DAY_MS,
    "offsets_topic_num_partitions": "3",
    "group_streams_initial_rebalance_delay_ms": "0",
    "group_streams_assignment_interval_ms": "0",
    "group_streams_min_heartbeat_interval_ms": "100",
    "group_streams_heartbeat_interval_ms": "100",
    "group_streams_min_task_offset_interval_ms": "100",
    "group_streams_task_offset_interval_ms": "100",
    "group_streams_min_session_timeout_ms": "1000",
    "group_streams_session_timeout_ms": "3000",
    "group_streams_topology_description_plugin_class": TOPOLOGY_DESCRIPTIONS,
    "transaction_abort_timed_out_transaction_cleanup_interval_ms": "100",
}
"""Processes that are killed lose their tasks soon."""


@pytest.fixture(scope="package")
def ottla_servers() -> Iterator[str]:
    with broker(**SETTINGS) as running:
        yield running.bootstrap


@pytest.fixture(scope="package")
def apache_servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    overrides = {name.replace("_", "."): value for name, value in SETTINGS.items()}
    with apache_kafka(tmp_path_factory.mktemp("kafka"), overrides=overrides) as node:
        yield node.bootstrap


@pytest.fixture(params=["ottla", pytest.param("apache", marks=pytest.mark.needs("kafka"))])
def bootstrap(request: pytest.FixtureRequest) -> str:
    """The address of a node."""
    servers: str = request.getfixturevalue(f"{request.param}_servers")
    return servers
