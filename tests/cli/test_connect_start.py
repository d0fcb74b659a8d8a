"""Tests for the formats that `ottla connect start` gives its connectors."""

import pytest

from ottla.cli.commands.connect import start
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.tasks.pipeline import create_converter
from tests.support.paths import ROOT


def written(*arguments):
    """Return what a connector without converter settings writes for a text key and a binary value."""
    with start.command.make_context("start", list(arguments)) as context:
        worker = WorkerConfig.from_properties(start._properties(context.params))
    parts = {"key": "A-1", "value": b"007"}
    return [create_converter(part, {}, worker).serialize("t", None, value) for part, value in parts.items()]


def test_a_worker_without_a_file_writes_the_format_of_the_client():
    assert written() == written("--override=offset.flush.interval.ms=5") == [b"A-1", b"007"]


@pytest.fixture
def production_file(tmp_path):
    lines = (ROOT / "deploy/docker/secure-cluster/connect.properties").read_text().splitlines(keepends=True)
    (file := tmp_path / "connect.properties").write_text(
        "".join(line for line in lines if "converter" in line)
    )
    return str(file)


def test_the_production_worker_writes_the_format_of_the_client(production_file):
    assert written(production_file) == [b"A-1", b"007"]


def test_an_override_may_name_the_plain_converter():
    assert written("--override=key.converter=PlainConverter") == [b"A-1", b"007"]
    overrides = (
        "--override=key.converter=ottla.connect.PlainConverter",
        "--override=value.converter=JsonConverter",
    )
    assert written(*overrides) == [b"A-1", b'"MDA3"']


@pytest.mark.parametrize(
    ("override", "value"),
    [
        ("key.converter=JsonConverter", b'"MDA3"'),
        ("value.converter=ByteArrayConverter", b"007"),
        ("value.converter.schemas.enable=true", b'{"schema":null,"payload":"MDA3"}'),
        ("header.converter=StringConverter", b'"MDA3"'),
    ],
)
def test_overriding_any_converter_setting_keeps_the_bytes_of_json_converter(production_file, override, value):
    assert written(f"--override={override}") == [b'"A-1"', value]
    assert written(production_file, f"--override={override}") == [b'"A-1"', value]


def test_a_worker_with_a_file_has_the_defaults_of_kafka(tmp_path):
    (file := tmp_path / "connect.properties").write_text("group.id=workers\n")
    assert written(str(file))[0] == b'{"schema":null,"payload":"A-1"}'
