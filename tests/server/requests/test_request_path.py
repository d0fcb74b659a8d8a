"""Tests that a request passes through only a few source files between being read and being answered.

These are the files that you must read to understand how a request is handled, so never raise the limits.
Generated messages are not counted, nor are modules that become invisible when compiled.
"""

import asyncio
from collections.abc import Callable, Mapping

import pytest

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from tests.server.requests.node_in_process import (
    RunningNode,
    a_fetch_request,
    a_frame,
    a_node,
    a_produce_request,
    called_files,
)

REQUESTS = 20
"""Number of sent requests. A file counts only if each of them runs code of it, unlike background work."""
LIMITS = {
    "produce": 20,
    "repeated produce": 14,
    "fetch": 24,
    "JoinGroup of a member": 18,
}


@pytest.fixture(scope="module")
def files_passed() -> Mapping[str, set[str]]:
    """The source files that each kind of request passes."""
    return asyncio.run(_measure())


@pytest.mark.interpreted
@pytest.mark.parametrize("kind", LIMITS)
def test_a_request_passes_through_few_files(kind: str, files_passed: Mapping[str, set[str]]) -> None:
    files = files_passed[kind]
    assert len(files) <= LIMITS[kind], f"{len(files)} files:\n" + "\n".join(sorted(files))


async def _measure() -> Mapping[str, set[str]]:
    async with a_node(offsets_topic_num_partitions="1") as node:
        topic_id, member_id = await node.create_topic("topic", partitions=2), await _join(node)
        return {
            "produce": await _files(node, "produce", 13, lambda n: a_produce_request(topic_id, n % 2)),
            "repeated produce": await _files(node, "produce", 13, lambda n: a_produce_request(topic_id)),
            "fetch": await _files(node, "fetch", 17, lambda n: a_fetch_request(topic_id, n % 2)),
            "JoinGroup of a member": await _files(node, "join_group", 3, lambda n: join_group(member_id)),
        }


async def _join(node: RunningNode) -> str:
    """Return the id of the first member of a group, after its coordinator was created."""
    find = FindCoordinatorRequest(coordinator_keys=["group"])
    async with node.connection() as client:
        while (await client.ask("find_coordinator", 4, find)).coordinators[0].error_code:
            pass
        while (joined := await client.ask("join_group", 3, join_group(""))).error_code:
            pass
    return str(joined.member_id)


def join_group(member_id: str) -> Message:
    return JoinGroupRequest(
        group_id="group",
        member_id=member_id,
        session_timeout_ms=10_000,
        rebalance_timeout_ms=10_000,
        protocol_type="consumer",
        protocols=[JoinGroupRequestProtocol(name="range", metadata=b"")],
    )


async def _files(node: RunningNode, api: str, version: int, make: Callable[[int], Message]) -> set[str]:
    """Return the source files whose functions run between the arrival of each request and its response."""
    runs = list[set[str]]()
    async with node.connection() as client:
        for number in range(2 + REQUESTS):
            client.send(a_frame(api, version, make(number)))
            with called_files() as files:
                await client.receive()
            runs.append(files)
    return set.intersection(*runs[2:])  # the first two import modules, and are not repeats yet
