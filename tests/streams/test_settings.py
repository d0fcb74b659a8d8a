"""Tests that invalid settings and topics are rejected when an application is created, or before it processes
records."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from ottla.sim.checkers.whole_node import partitions_of
from ottla.streams import App, Topic
from ottla.streams.settings import UnusableSetting
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"processing_guarantee": "exactly_once"}, "must be one of: 'exactly_once_v2', 'at_least_once'"),
        ({"max_poll_interval_ms": 100}, "must be longer than commit_interval_ms"),
        ({"application_server": "localhost"}, "not an address like 'localhost:8080'"),
        ({"application_server": "http://localhost:8080"}, "not an address like 'localhost:8080'"),
        ({"auto_offset_reset": "none"}, "auto_offset_reset"),
        ({"compression_type": "zip"}, "compression_type"),
        ({"commit_interval_ms": -1}, "must not be negative"),
        ({"replication_factor": 0}, "must be at least 1, or -1"),
        ({"bootstrap_servers": "localhost"}, "not an address like 'localhost:9092'"),
    ],
)
def test_an_invalid_setting_is_rejected(settings: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        App("word-count", **settings)


def write_to_name(app: App, name: Any) -> None:
    app.stream(Topic("words", value=str)).to(name)


@pytest.mark.parametrize(
    "use", [lambda app, name: app.stream(name), lambda app, name: app.table(name), write_to_name]
)
def test_a_topic_without_types_is_rejected(use: Callable[[App, Any], object]) -> None:
    with pytest.raises(TypeError, match="'lines' has no types"):
        use(App("word-count"), "lines")


def test_an_unwritable_state_directory_is_named_in_the_error(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    app = App("word-count", state_dir=str(tmp_path / "file"))
    with pytest.raises(UnusableSetting, match="Choose another state_dir"):
        app.run()


def test_an_address_already_in_use_is_rejected(ottla_servers: str) -> None:
    app = App("word-count", bootstrap_servers=ottla_servers, application_server=ottla_servers)
    app.stream(Topic("lines", value=str))
    with pytest.raises(UnusableSetting, match="Choose another application_server"):
        app.run()


@pytest.mark.parametrize(("compression", "is_small"), [("none", False), ("zstd", True)])
def test_results_use_the_configured_compression(compression: Any, *, is_small: bool) -> None:
    async def check(node: SimulatedNode) -> None:
        lines, copies = Topic("lines", key=str, value=str), Topic("copies", key=str, value=str)
        app = App("copy", bootstrap_servers=SERVERS, compression_type=compression)
        app.stream(lines).to(copies)
        await node.create(lines.name)
        await node.send(lines, ana="x" * 10_000)
        await node.start(app)
        written = partitions_of(node.world.machines["node"].running).find(copies.name, 0)
        assert written is not None
        assert (0 < written.log.size < 1_000) == is_small

    with_a_node(check)
