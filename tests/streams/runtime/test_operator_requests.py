"""Tests for an operator skipping the record that blocks a task and replaying records, in simulated time."""

import asyncio

import pytest

from ottla.client.connecting.cluster import cluster_of
from ottla.overview.reader_requests import OffsetSelection, execute_resend, plan_resend, plan_skip, skip
from ottla.overview.readers import Readers
from tests.streams.runtime.test_outages import DEAD_LETTERS, FAILED, OUT, PULSES
from tests.streams.runtime.test_partial_failures import (
    FIRST,
    calling,
    new_app,
    prepare,
    refuse_negative,
    values,
    waits,
    with_each_guarantee,
)
from tests.streams.simulated_node import SimulatedNode, with_a_node

pytestmark = pytest.mark.integration
READER = "streams:ward"


@with_each_guarantee
def test_a_replayed_record_can_block_and_be_skipped_like_any_other(guarantee: str) -> None:
    app = new_app(processing_guarantee=guarantee, **DEAD_LETTERS)
    calling(app, refuse_negative, is_async=False).to(OUT)

    async def check(node: SimulatedNode) -> None:
        readers = Readers(cluster_of(node.producer))

        async def skip_second_record() -> None:
            await asyncio.sleep(12)
            await readers.refresh()
            assert (await skip(readers, await plan_skip(readers, READER, FIRST, 1), 10)).letter is not None

        await prepare(node, [1, -2, 3])
        process = await node.start(app)
        await skip_second_record()
        assert await values(node) == [1, 3]
        plan = await plan_resend(readers, READER, PULSES.name, [OffsetSelection(0, 0, 2)])
        await execute_resend(readers, plan, 1)
        await skip_second_record()
        assert await values(node) == [1, 3, 1, 3]
        assert await values(node, FAILED) == [-2, -2]
        assert not waits(process)

    with_a_node(check)
