"""An application commits the records before a damaged batch, and then stops."""

from pathlib import Path

import pytest

from ottla.protocol.errors import ApiError
from ottla.streams import App, Topic
from tests.support.damaged_topic import ERROR, INTACT, PLACES, TOPIC, damaged_topic


@pytest.mark.integration
@pytest.mark.parametrize("place", PLACES)
def test_the_results_before_the_damage_are_committed_and_no_dead_letter_is_written(
    tmp_path: Path, place: str
) -> None:
    with damaged_topic(tmp_path / "data", place) as kafka:
        app = App(
            "ward",
            bootstrap_servers=kafka.bootstrap,
            state_store="memory",
            dead_letter_topic="failed",
            retry_delays_ms=[],
        )
        app.stream(Topic(TOPIC)).to(Topic(kafka.topic(name="out")))

        with pytest.raises(ApiError, match=ERROR):
            app.run()
        assert [record.value for record in kafka.read("out")] == INTACT
        assert kafka.read("failed") == []
