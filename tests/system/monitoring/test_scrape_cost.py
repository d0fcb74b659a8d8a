"""Tests that scraping a large node doesn't delay its clients. Run with `-s` to see the measurements."""

import os
import subprocess
import time
from pathlib import Path

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from tests.support.nodes.served import serving
from tests.support.oracle.ports import free_ports
from tests.support.scraping import get
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Connection

pytestmark = [pytest.mark.slow, pytest.mark.needs("curl")]
PARTITIONS = 10_000


def own_time_s(node_pid: int) -> float:
    """Return a time that stands still while other programs keep the node or this thread from a processor."""
    files = Path(f"/proc/{node_pid}/schedstat"), Path("/proc/thread-self/schedstat")
    return (
        time.perf_counter() - sum(int(each.read_text().split()[1]) for each in files if each.exists()) / 1e9
    )


def longest_request_ms(connection: Connection, address: str, node_pid: int) -> float:
    """Send requests one after the other during one scrape."""
    longest_s = 0.0
    # Another process reads the response, because a thread would delay this one.
    with subprocess.Popen(["curl", "-sf", "-o", os.devnull, f"http://{address}/metrics"]) as scrape:
        while scrape.poll() is None:
            began_s = own_time_s(node_pid)
            connection.send("api_versions", 0, ApiVersionsRequest())
            connection.receive("api_versions", 0)
            longest_s = max(longest_s, own_time_s(node_pid) - began_s)
    assert scrape.returncode == 0
    return round(1000 * longest_s, 1)


@pytest.mark.parametrize("topics", [10, PARTITIONS])
@pytest.mark.alone
def test_a_typical_scrape_of_10_000_partitions_delays_requests_by_at_most_20_ms(
    tmp_path: Path, topics: int
) -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with serving(tmp_path, f"ottla.metrics.listener={address}") as node:
        new = [
            CreatableTopic(name=f"t{n}", num_partitions=PARTITIONS // topics, replication_factor=1)
            for n in range(topics)
        ]
        for start in range(0, topics, topics // 10):
            response = node.ask(
                CreateTopicsRequest(topics=new[start : start + topics // 10], timeout_ms=60_000), 5
            )
            assert {each.error_code for each in response.topics} == {ErrorCode.NONE}
        all_led = f"\nkafka_server_replicamanager_leadercount {PARTITIONS}\n"
        wait_until(lambda: all_led in get(address, "/metrics")[1], timeout_s=300, interval_s=1)
        connection = Connection(node.port)
        longest_ms = sorted(longest_request_ms(connection, address, node.process.pid) for _ in range(9))
        connection.close()
    print(f"{topics} topics: the longest request during each scrape took {longest_ms} ms")  # noqa: T201
    # The host of a virtual machine can still delay single requests.
    assert longest_ms[len(longest_ms) // 2] <= 20
