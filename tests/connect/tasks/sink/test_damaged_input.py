"""A sink flushes the records before a damaged batch, and then fails."""

import asyncio
from pathlib import Path

import pytest

from ottla.protocol.errors import ApiError
from tests.connect.tasks.running import TOLERANT, Collector, runner
from tests.support.damaged_topic import ERROR, INTACT, PLACES, TOPIC, damaged_topic


@pytest.mark.integration
@pytest.mark.parametrize("place", PLACES)
def test_even_a_tolerant_sink_fails_at_the_damage(tmp_path: Path, place: str) -> None:
    keys = {"topics": TOPIC, "errors.deadletterqueue.topic.name": "failed", **TOLERANT}
    sink = Collector()

    async def work() -> None:
        await asyncio.wait_for(runner(kafka.bootstrap, sink, keys).run(), 30)

    with damaged_topic(tmp_path, place) as kafka:
        with pytest.raises(ApiError, match=ERROR):
            asyncio.run(work())
        assert sink.flushed == [value.decode() for value in INTACT]
        assert kafka.read("failed") == []
