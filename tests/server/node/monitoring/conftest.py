"""Fixtures for a single node with a metrics port."""

from collections.abc import Iterator

import pytest

from ottla.testing import Kafka, broker
from tests.support.oracle.ports import free_ports


@pytest.fixture(scope="package")
def address() -> str:
    return f"127.0.0.1:{free_ports(1)[0]}"


@pytest.fixture(scope="package", autouse=True)
def kafka(address: str) -> Iterator[Kafka]:
    with broker(ottla_metrics_listener=address, transaction_state_log_num_partitions=1) as running:
        yield running
