"""The log of an application never has the text of an error that the application's code has raised."""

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
def test_the_log_of_a_skipped_record_does_not_quote_it(place: str, caplog: pytest.LogCaptureFixture) -> None:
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
