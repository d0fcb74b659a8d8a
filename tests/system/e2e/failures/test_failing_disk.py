"""Tests for log directories that fail on a running node. The node stops when the last directory fails.

The tests make the node's writes fail by setting a file size limit (RLIMIT_FSIZE).
"""

import resource
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.describe_log_dirs_request import DescribeLogDirsRequest
from tests.support.nodes.served import Served, serving
from tests.support.nodes.start_command import environment, stop
from tests.support.oracle.ports import consecutive_free_ports
from tests.support.process_limits import process_limits
from tests.support.waiting import wait_until

BIG, LIMIT = 300_000, 200_000


def break_big_files(node: Served) -> None:
    """Make writes beyond LIMIT bytes of a file fail."""
    process_limits(node.process.pid, resource.RLIMIT_FSIZE, (LIMIT, resource.RLIM_INFINITY))


def directories(node: Served) -> dict[str, tuple[int, set[str]]]:
    """Return the error code and the topics of each directory, by path."""
    response = node.ask(DescribeLogDirsRequest(topics=None), 4)
    return {
        result.log_dir: (result.error_code, {topic.name for topic in result.topics})
        for result in response.results
    }


def two_directories(path: Path) -> tuple[str, str]:
    return f"log.dirs={path / 'one'},{path / 'two'}", f"metadata.log.dir={path / 'one'}"


def test_only_partitions_in_the_failed_directory_go_offline_until_a_restart(tmp_path: Path) -> None:
    two = str(tmp_path / "two")
    with serving(tmp_path, *two_directories(tmp_path)) as node:
        assert node.create("a") == node.create("b") == ErrorCode.NONE
        (lost,), (kept,) = directories(node)[two][1], directories(node)[str(tmp_path / "one")][1]
        assert node.produce(lost, BIG) == ErrorCode.NONE
        stored = node.fetch(lost)
        break_big_files(node)
        assert node.produce(lost) == ErrorCode.KAFKA_STORAGE_ERROR
        assert node.produce(lost) == ErrorCode.KAFKA_STORAGE_ERROR
        assert node.produce(kept) == ErrorCode.NONE
        assert directories(node)[two] == (ErrorCode.KAFKA_STORAGE_ERROR, set())
        wait_until(lambda: node.metadata(lost).topics[0].partitions[0].leader_id, equals=-1)
        partition = node.metadata(lost).topics[0].partitions[0]
        assert (partition.error_code, partition.offline_replicas) == (ErrorCode.LEADER_NOT_AVAILABLE, [1])
        assert node.metadata(kept).topics[0].partitions[0].leader_id == 1
    with serving(tmp_path, *two_directories(tmp_path)) as node:
        wait_until(lambda: node.metadata(lost).topics[0].partitions[0].leader_id, equals=1)
        assert node.fetch(lost) == stored
        assert node.produce(lost) == ErrorCode.NONE


@pytest.mark.parametrize(
    ("keys", "reason"),
    [
        ((), "Shutdown broker because the metadata log dir "),
        (("log.dirs=records", "metadata.log.dir=metadata"), "Shutdown broker because all log dirs in "),
    ],
)
def test_a_node_stops_and_logs_the_reason_when_its_last_directory_fails(
    tmp_path: Path, keys: tuple[str, ...], reason: str
) -> None:
    with serving(tmp_path, *keys) as node:
        assert node.create("t") == ErrorCode.NONE
        assert node.produce("t", BIG) == ErrorCode.NONE
        stored = node.fetch("t")
        break_big_files(node)
        with pytest.raises(Disconnected):
            node.produce("t")
        assert node.process.wait(10) == 1
        *_, last = (tmp_path / "out").read_text().splitlines()
        assert reason in last
    with serving(tmp_path, *keys) as node:
        assert node.fetch("t") == stored


def test_a_node_stops_even_if_its_output_is_also_on_the_full_disk(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        assert node.create("t") == ErrorCode.NONE
        process_limits(node.process.pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
        with suppress(Disconnected):
            node.produce("t")
        assert node.process.wait(10) == 1


def test_a_node_serves_and_stops_cleanly_even_if_it_cannot_write_to_stdout(tmp_path: Path) -> None:
    port, _ = consecutive_free_ports(2)
    ottla = [sys.executable, "-m", "ottla"]
    start = [*ottla, "start", "--port", str(port)]
    with Path("/dev/full").open("w") as full:
        node = subprocess.Popen(start, cwd=tmp_path, env=environment(), stdout=full, text=True)
    try:
        topics = [*ottla, "topics", "--bootstrap-server", f"127.0.0.1:{port}", "--list"]
        listed = subprocess.run(topics, env=environment())
        assert (listed.returncode, stop(node)) == (0, 0)
    finally:
        node.kill()
        node.wait()


def test_startup_on_a_full_disk_fails_with_a_one_line_error(tmp_path: Path) -> None:
    start = ["sh", "-c", 'ulimit -f 0; exec "$0" -m ottla start --port 0', sys.executable]
    completed = subprocess.run(
        start, cwd=tmp_path, env=environment(), capture_output=True, text=True, timeout=30, check=False
    )
    assert completed.stderr == f"ottla start: File too large: {tmp_path / 'data'}. See log.dirs (--dir).\n"
