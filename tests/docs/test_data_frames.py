"""Tests that the data frame recipes keep a column that appears only in later records."""

import subprocess
from pathlib import Path

import pytest

from ottla.connect import Schema, Type
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.testing import SinkDriver, broker
from tests.connect.connectors.object_storage.test_sink import PARQUET
from tests.docs.test_recipes import RECIPES
from tests.support.paths import FRAMEWORKS, ROOT

pytestmark = [pytest.mark.slow, pytest.mark.needs("frameworks")]
TOPIC, ARCHIVE = RECIPES["topic_frames.py"], RECIPES["archive_frames.py"]
PRINT_OXYGEN = """
for frame in (in_pandas, in_polars, in_duckdb.df()):
    print(int(frame["oxygen"].sum()))
"""


def oxygen_by_library(example: str, directory: Path, servers: str = "") -> list[str]:
    environment = {"PYTHONPATH": str(ROOT / "src"), "KAFKA_BOOTSTRAP_SERVERS": servers}
    command = [str(FRAMEWORKS / "bin/python"), "-c", example + PRINT_OXYGEN]
    return subprocess.check_output(command, cwd=directory, env=environment, text=True).split()


def test_each_library_reads_a_field_that_appears_late_in_a_topic(tmp_path: Path) -> None:
    with broker() as kafka:
        kafka.produce("vitals", *[b'{"pulse": 70}'] * 200, b'{"pulse": 80, "oxygen": 97}', key=b"ana")
        assert oxygen_by_library(TOPIC, tmp_path, kafka.bootstrap) == ["97"] * 3


def test_each_library_reads_a_column_that_appears_late_in_the_archive(tmp_path: Path) -> None:
    archive = tmp_path / "archive"
    archive.mkdir()
    with SinkDriver(S3SinkConnector, {"store.folder": str(archive), "topics": "vitals"} | PARQUET) as sink:
        for value in ({"pulse": 70}, {"pulse": 80, "oxygen": 97}):
            sink.write(value, schema=Schema(Type.STRUCT, fields=dict.fromkeys(value, Schema(Type.INT32))))
        sink.commit()
    assert oxygen_by_library(ARCHIVE, tmp_path) == ["97"] * 3
