"""Tests for the `ottla restore` options, using a backup that has lost its second data object."""

import json
import shutil
from pathlib import Path

import pytest

from ottla.testing import broker
from tests.system.backup.commands import committed, ottla

CONTROLLER = """
process.roles=controller
node.id=9
listeners=CONTROLLER://127.0.0.1:9093
controller.listener.names=CONTROLLER
controller.quorum.voters=9@127.0.0.1:9093
"""


@pytest.fixture(scope="module")
def intact(tmp_path_factory: pytest.TempPathFactory) -> Path:
    url = tmp_path_factory.mktemp("intact") / "backup"
    with broker() as kafka:
        for value in (b"a", b"b"):
            for topic in ("beds", "vitals"):
                kafka.produce(topic, value)
            ottla("backup", "run", url, kafka.bootstrap)
    return url


@pytest.fixture
def damaged(intact: Path, tmp_path: Path) -> Path:
    url = shutil.copytree(intact, tmp_path / "backup")
    max(url.glob("*/data/*")).unlink()
    return Path(url)


def test_restored_end_offsets_are_printed_and_can_be_shown_again(intact: Path, tmp_path: Path) -> None:
    restored = json.loads(ottla("restore", "cluster", intact, "--dir", tmp_path / "data", "--json"))
    assert restored["endOffsets"]["vitals"] == [2]
    assert "\n  vitals: 0=2\n" in ottla("backup", "ends", intact, "--at", restored["time"])


def test_restoring_damaged_topics_requires_the_skip_damage_option(damaged: Path) -> None:
    with broker() as kafka:
        command = ("restore", "topics", damaged, kafka.bootstrap, "--topic", "beds", "--topic", "vitals")
        assert "--skip-damage" in ottla(*command, code=1)
        ottla(*command, "--skip-damage", code=3)
        assert committed(kafka.bootstrap, "beds") == committed(kafka.bootstrap, "vitals") == [b"a"]


def test_restoring_a_controller_needs_an_exact_point_but_no_data_objects(
    damaged: Path, tmp_path: Path
) -> None:
    config = tmp_path / "controller.properties"
    config.write_text(f"{CONTROLLER}log.dirs={tmp_path}/data\n")
    command = ("restore", "cluster", damaged, "--config", config)
    exact = ottla(*command, "--at", "0m", code=1).rpartition("--at ")[2].strip()
    assert "belongs to the new cluster" in ottla(*command, "--at", exact)
