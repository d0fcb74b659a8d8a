"""Tests that a share group receives every record from a log with gaps, using few requests."""

import asyncio
from collections.abc import Iterator

import pytest

from ottla.client import ShareConsumer
from tests.support.nodes.ottla_node import OttlaNode, both_listeners
from tests.system.differential.recorder import Recorder
from tests.system.differential.recording import SETTINGS
from tests.system.differential.situations import gaps
from tests.system.e2e.requests.test_share_groups import write


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OttlaNode]:
    node = OttlaNode(tmp_path_factory.mktemp("gaps"))
    overrides = [f"{key}={value}" for key, value in SETTINGS.items()]
    node.overrides = [*overrides, *both_listeners(node.port, node.controller_port)]
    try:
        node.start()
        gaps.restart_with_logs(node, node.directory / "data", gaps.LOGS)
        yield node
    finally:
        node.kill()


@pytest.fixture
def recorder(node: OttlaNode) -> Iterator[Recorder]:
    recorder = Recorder(node.port)
    yield recorder
    recorder.close()


@pytest.mark.parametrize("mode", gaps.MODES)
@pytest.mark.parametrize("topic", gaps.LOGS)
def test_a_member_receives_each_record_once(recorder: Recorder, topic: str, mode: str) -> None:
    member = gaps.Member(recorder, topic, mode, gaps.MODES[mode])
    member.create_group()
    assert member.read() == gaps.offsets_of(topic)


@pytest.mark.parametrize("topic", ["middle", "beyond.int32", "small"])
def test_an_unacknowledged_record_does_not_block_records_after_a_gap(recorder: Recorder, topic: str) -> None:
    member = gaps.Member(recorder, topic, "keeping")
    member.create_group()
    assert member.read(keeps=0, until=gaps.offsets_of(topic)[3])[:4] == gaps.offsets_of(topic)[:4]


def test_only_unfinished_records_are_delivered_after_a_restart(node: OttlaNode, recorder: Recorder) -> None:
    before = gaps.Member(recorder, "middle", "restarted")
    before.create_group()
    before.read(keeps=1)
    node.stop()
    node.start()
    again = Recorder(node.port)
    assert gaps.Member(again, "middle", "restarted").read(until=1) == [1]
    again.close()


@pytest.mark.parametrize("topic", ["beyond.int32", "within.batch"])
def test_our_share_consumer_receives_every_record(node: OttlaNode, topic: str) -> None:
    expected = gaps.offsets_of(topic)

    async def read() -> list[int]:
        await write(node.bootstrap, topic, [])
        async with ShareConsumer(topic, group_id=topic, bootstrap_servers=node.bootstrap) as consumer:
            return [(await anext(consumer)).offset for _ in expected]

    assert asyncio.run(read()) == expected
