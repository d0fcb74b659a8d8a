"""Tests for Ottla's transactional producer with transaction versions 0 and 2."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path

import pytest

from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.producer import Producer
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from tests.cli.kafka import our_tools
from tests.support.nodes.served import Served, serving
from tests.system.e2e.transactions.test_transactions import read

Work = Callable[[Producer], Awaitable[None]]


@pytest.fixture(scope="module", params=[0, 2])
def node(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with serving(tmp_path_factory.mktemp("node")) as served:
        level = f"transaction.version={request.param}"
        bootstrap = f"127.0.0.1:{served.port}"
        if request.param < 2:
            command = ["kafka-features", "--bootstrap-server", bootstrap, "downgrade", "--feature", level]
            assert "was downgraded" in our_tools.output_of(command, [], {}).out
        yield served


def run_producer(port: int, work: Work, transactional_id: str = "own") -> None:
    """Call `work` with an initialized producer."""

    async def run() -> None:
        address = f"127.0.0.1:{port}"
        async with Producer(bootstrap_servers=address, transactional_id=transactional_id) as producer:
            await work(producer)

    asyncio.run(run())


def test_committed_records_are_read_and_aborted_ones_are_not(node: Served) -> None:
    assert node.create("kept", 2) is ErrorCode.NONE

    async def work(producer: Producer) -> None:
        for number in range(6):
            producer.begin_transaction()
            await producer.enqueue("kept", b"%d" % number, partition=number % 2)
            if number % 3:
                await producer.commit_transaction()
            else:
                await producer.abort_transaction()

    run_producer(node.port, work)
    assert read(node, "kept", 6) == [b"1", b"2", b"4", b"5"]


def test_partitions_still_join_the_transaction_when_verification_is_disabled(tmp_path: Path) -> None:
    with serving(tmp_path, "transaction.partition.verification.enable=false") as node:
        assert node.create("unverified") is ErrorCode.NONE

        async def work(producer: Producer) -> None:
            producer.begin_transaction()
            await producer.enqueue("unverified", b"x")
            await producer.commit_transaction()

        run_producer(node.port, work)
        assert read(node, "unverified", 1) == [b"x"]


def test_a_transaction_without_records_can_be_committed(node: Served) -> None:
    async def work(producer: Producer) -> None:
        producer.begin_transaction()
        await producer.commit_transaction()
        producer.begin_transaction()
        await producer.abort_transaction()

    run_producer(node.port, work)


def test_offsets_are_committed_with_the_transaction(node: Served) -> None:
    assert node.create("consumed", 1) is ErrorCode.NONE
    partition = TopicPartition("consumed", 0)

    async def work(producer: Producer) -> None:
        producer.begin_transaction()
        await producer.send_offsets(ConsumerGroupMetadata("readers"), {partition: 5})
        await producer.commit_transaction()
        producer.begin_transaction()
        await producer.send_offsets(ConsumerGroupMetadata("readers"), {partition: 9})
        await producer.abort_transaction()

    run_producer(node.port, work)
    command = ["kafka-consumer-groups", "--bootstrap-server", f"127.0.0.1:{node.port}"]
    described = our_tools.output_of([*command, "--describe", "--offsets", "--group", "readers"], [], {}).out
    assert described.splitlines()[-1].split()[:4] == ["readers", "consumed", "0", "5"]


def test_a_second_producer_with_the_same_id_fences_the_first(node: Served) -> None:
    assert node.create("fenced", 1) is ErrorCode.NONE

    async def work(first: Producer) -> None:
        first.begin_transaction()
        await first.enqueue("fenced", b"lost")
        await first.flush()
        await asyncio.to_thread(run_producer, node.port, commit_one)
        with pytest.raises(ApiError) as caught:
            await first.commit_transaction()
        assert caught.value.code in (ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH)

    async def commit_one(second: Producer) -> None:
        second.begin_transaction()
        await second.enqueue("fenced", b"kept")
        await second.commit_transaction()

    run_producer(node.port, work)
    assert read(node, "fenced", 2) == [b"kept"]


def test_a_transaction_that_lost_a_record_can_only_be_aborted(node: Served) -> None:
    assert node.create("small", 1, max_message_bytes="200") is ErrorCode.NONE

    async def work(producer: Producer) -> None:
        producer.begin_transaction()
        await producer.enqueue("small", b"fits")
        await producer.flush()
        results: list[object] = []
        await producer.enqueue("small", bytes(500), on_delivery=results.append)
        with pytest.raises(ApiError, match="The transaction must be aborted"):
            await producer.commit_transaction()
        assert isinstance(results[0], ApiError)
        await producer.abort_transaction()
        producer.begin_transaction()
        await producer.enqueue("small", b"next")
        await producer.commit_transaction()

    run_producer(node.port, work)
    assert read(node, "small", 3) == [b"next"]
