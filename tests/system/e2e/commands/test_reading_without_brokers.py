"""Tests for the reader behind the console and `ottla tail` while a broker is frozen or dead."""

import signal
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.client.connecting.cluster import Cluster
from ottla.overview.records.reading import Step
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.opening import Selection, open_cursor
from tests.overview.records.topics import read_rest, texts, with_cluster, write
from tests.support.nodes.our_cluster import our_cluster

pytestmark = pytest.mark.slow
_MISSING = "Partition 1 is unavailable, so its messages are missing here."


@pytest.mark.parametrize("fault", [signal.SIGSTOP, signal.SIGKILL], ids=["frozen", "dead"])
def test_a_failed_broker_affects_only_its_own_partitions(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], fault: signal.Signals
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2) as nodes:
        bootstrap = nodes.nodes[1].bootstrap
        run(
            [
                "topics",
                "--bootstrap-server",
                bootstrap,
                "--create",
                "--topic",
                "t",
                "--replica-assignment",
                "1,2",
            ]
        )
        write(bootstrap, "t", [(0, b"kept"), (1, b"lost")])

        async def fail_while_reading(cluster: Cluster) -> Step:
            cursor, _ = await open_cursor(await Leaders.of(cluster, "t"), Selection())
            nodes.nodes[2].send(fault)
            return await read_rest(cluster, "t", cursor)

        try:
            records, notices = with_cluster(bootstrap, fail_while_reading)
            code = run(["tail", "t", bootstrap, "--no-follow"])
        finally:
            nodes.nodes[2].send(signal.SIGKILL)
        output = capsys.readouterr()
        assert (texts(records), notices) == (["kept"], [_MISSING])
        assert (code, output.out.split()[-1], output.err.strip()) == (3, "kept", _MISSING)
