"""Tests that an application never logs the message of an error raised by its own code."""

from typing import Any, NoReturn

import pytest

from ottla.client import Topic
from ottla.streams import App, log_and_continue
from ottla.testing.streams import SimulatedTestDriver

pytestmark = pytest.mark.integration

NAME = "Ana Rivera"


def quote(data: object) -> NoReturn:
    raise ValueError(data)


class Refusing:
    """A serde whose errors quote the data."""

    serialize = deserialize = staticmethod(quote)


@pytest.mark.parametrize("place", ["deserializer", "timestamp extractor", "timestamp", "step", "serializer"])
def test_a_skipped_record_is_logged_without_its_contents(
    place: str, caplog: pytest.LogCaptureFixture
) -> None:
    def topic(name: str, *, refuses: bool = False) -> Topic[str, Any]:
        return Topic[str, Any](name, key=str, value=Refusing() if refuses else str)

    extractors: dict[str, Any] = {"timestamp extractor": quote, "timestamp": lambda record: record.value}
    app = App("app", error_handler=log_and_continue, retry_delays_ms=[])
    names = app.stream(topic("in", refuses=place == "deserializer"), timestamp=extractors.get(place))
    step: Any = quote if place == "step" else str.strip
    names.map_values(step).to(topic("out", refuses=place == "serializer"))
    with SimulatedTestDriver(app) as driver:
        driver.send(topic("in"), NAME, key="a")
        assert driver.read(topic("out")) == []
    assert "Skipped in-0, offset 0" in caplog.text
    assert NAME not in caplog.text
