"""Tests that kcat, with the distribution's librdkafka, works with Ottla."""

import json
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.waiting import wait_until

pytestmark = pytest.mark.needs("kcat")
READ_COMMITTED = ("-X", "isolation.level=read_committed")
READ_UNCOMMITTED = ("-X", "isolation.level=read_uncommitted")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OttlaNode]:
    overrides = ["offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"]
    with ottla_node(tmp_path_factory.mktemp("ottla"), overrides=overrides) as started:
        yield started


def kcat(node: OttlaNode, *arguments: str, stdin: str = "") -> str:
    """Run kcat and return its output."""
    command = ["kcat", "-b", node.bootstrap, *arguments]
    completed = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=30, check=False)
    assert completed.returncode == 0, completed.stderr
    return completed.stdout


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_records_are_consumed_unchanged_with_every_codec(node: OttlaNode, codec: str) -> None:
    topic, lines = f"codec.{codec}", [f"k{number}:{'value' * 20}{number}" for number in range(20)]
    kcat(node, "-P", "-t", topic, "-K:", "-z", codec, "-H", "h=1", stdin="\n".join(lines))
    assert kcat(node, "-C", "-t", topic, "-K:", "-e", "-q").splitlines() == lines
    assert kcat(node, "-C", "-t", topic, "-e", "-q", "-f", "%h %o\n", "-o", "-1").split() == ["h=1", "19"]


def test_null_keys_and_values_stay_null(node: OttlaNode) -> None:
    kcat(node, "-P", "-t", "nulls", "-Z", "-K:", stdin=":\nkey:\n")
    assert kcat(node, "-C", "-t", "nulls", "-e", "-q", "-f", "%K %S\n").splitlines() == ["-1 -1", "3 -1"]


def test_a_large_record_is_consumed_unchanged(node: OttlaNode) -> None:
    big = "x" * 900_000
    kcat(node, "-P", "-t", "big", stdin=big)
    assert kcat(node, "-C", "-t", "big", "-e", "-q").strip() == big


def test_the_cluster_is_listed(node: OttlaNode) -> None:
    kcat(node, "-P", "-t", "listed", stdin="one")
    listed = json.loads(kcat(node, "-L", "-J", "-t", "listed"))
    (topic,) = listed["topics"]
    assert topic["topic"] == "listed"
    assert topic["partitions"] == [
        {"partition": 0, "leader": 1, "replicas": [{"id": 1}], "isrs": [{"id": 1}]}
    ]


def test_offsets_are_found_by_timestamp(node: OttlaNode) -> None:
    kcat(node, "-P", "-t", "timed", stdin="one\ntwo\n")
    assert kcat(node, "-Q", "-t", "timed:0:-1").strip() == "timed [0] offset 2"
    assert kcat(node, "-Q", "-t", "timed:0:-2").strip() == "timed [0] offset 0"
    assert kcat(node, "-Q", "-t", "timed:0:1").strip() == "timed [0] offset 0"


def test_a_group_continues_from_its_committed_offset(node: OttlaNode) -> None:
    kcat(node, "-P", "-t", "shared", stdin="one\ntwo\n")
    options = ("-G", "readers", "-X", "auto.offset.reset=earliest", "-q", "-c", "2", "shared")
    assert kcat(node, *options).split() == ["one", "two"]
    kcat(node, "-P", "-t", "shared", stdin="three\nfour\n")
    assert kcat(node, *options).split() == ["three", "four"]


def test_an_idempotent_producer_works(node: OttlaNode) -> None:
    kcat(node, "-P", "-t", "idempotent", "-X", "enable.idempotence=true", stdin="one\ntwo\n")
    assert kcat(node, "-C", "-t", "idempotent", "-e", "-q").split() == ["one", "two"]


def test_a_transactional_producer_commits_at_the_end_of_its_input(node: OttlaNode) -> None:
    kcat(node, "-P", "-t", "committed", "-X", "transactional.id=committing", stdin="one\ntwo\n")
    assert kcat(node, "-C", "-t", "committed", *READ_COMMITTED, "-c", "2", "-q").split() == ["one", "two"]
    assert kcat(node, "-Q", "-t", "committed:0:-1").split()[-1] == "3", "the marker has an offset too"


def test_a_new_producer_aborts_the_transaction_of_a_killed_one(node: OttlaNode) -> None:
    produce = ("-P", "-t", "aborted", "-X", "transactional.id=replaced")
    consume = ("-C", "-t", "aborted", "-c", "2", "-q")
    kcat(node, *produce, stdin="before")
    with subprocess.Popen(["kcat", "-b", node.bootstrap, *produce], stdin=subprocess.PIPE) as killed:
        assert killed.stdin is not None
        killed.stdin.write(b"aborted\n" * 1_000)  # kcat reads its input in blocks
        killed.stdin.flush()
        assert kcat(node, *consume, *READ_UNCOMMITTED).split() == ["before", "aborted"]
        killed.kill()
    kcat(node, *produce, stdin="after")
    assert kcat(node, *consume, *READ_COMMITTED).split() == ["before", "after"]


@contextmanager
def member(node: OttlaNode, topics: Sequence[str], output: Path, *properties: str) -> Iterator[None]:
    """Run a group member that writes the topic of each consumed record to `output` and its log next to it."""
    options = [
        argument for setting in (*properties, "heartbeat.interval.ms=200") for argument in ("-X", setting)
    ]
    command = ["kcat", "-b", node.bootstrap, "-G", f"team-{topics[0]}", "-u", "-f", "%t\n", *options, *topics]
    with (
        output.open("wb") as stdout,
        output.with_suffix(".log").open("wb") as stderr,
        subprocess.Popen(command, stdout=stdout, stderr=stderr) as process,
    ):
        try:
            yield
        finally:
            process.terminate()


def produce_to_each(node: OttlaNode, topics: Sequence[str]) -> None:
    for topic in topics:
        kcat(node, "-P", "-t", topic, stdin="one")


def until_each_reads_one(node: OttlaNode, topics: Sequence[str], outputs: Sequence[Path]) -> None:
    def each_reads_one() -> bool:
        produce_to_each(node, topics)
        return {last for each in outputs for last in each.read_text().split()[-1:]} == set(topics)

    wait_until(each_reads_one, "each member to read one topic")


@pytest.mark.parametrize("strategy", ["roundrobin", "cooperative-sticky"])
def test_three_members_share_the_partitions(node: OttlaNode, tmp_path: Path, strategy: str) -> None:
    topics = [f"{strategy}.{number}" for number in range(3)]
    outputs = [tmp_path / str(number) for number in range(3)]
    produce_to_each(node, topics)
    with ExitStack() as members:
        for output in outputs:
            members.enter_context(member(node, topics, output, f"partition.assignment.strategy={strategy}"))
        until_each_reads_one(node, topics, outputs)


def test_a_static_member_rejoins_without_a_rebalance(node: OttlaNode, tmp_path: Path) -> None:
    topics, outputs = ("desk.1", "desk.2"), (tmp_path / "1", tmp_path / "2")
    strategy = "partition.assignment.strategy=roundrobin"
    rebalances: list[int] = []
    produce_to_each(node, topics)
    with member(node, topics, outputs[0], strategy):
        for _ in range(2):
            with member(node, topics, outputs[1], strategy, "group.instance.id=desk-2"):
                until_each_reads_one(node, topics, outputs)
            rebalances.append(outputs[0].with_suffix(".log").read_text().count("rebalanced"))
    assert rebalances[0] == rebalances[1]
