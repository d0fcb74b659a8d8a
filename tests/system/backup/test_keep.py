"""Tests that a backup keeps superseded full copies, with their erased records, only if told to."""

import json
from pathlib import Path

import pytest

from ottla.testing import broker
from tests.system.backup.commands import ottla


@pytest.mark.slow
@pytest.mark.parametrize("period", ["30d", "forever"])
def test_a_second_full_copy_needs_a_choice_but_is_made_anyway(tmp_path: Path, period: str) -> None:
    url = tmp_path / "backup"
    with broker() as kafka:
        kafka.produce("vitals", b"60")
        ottla("backup", "run", url, kafka.bootstrap)

        kafka.produce("vitals", b"61")
        assert "--keep forever" in ottla(
            "backup", "run", url, kafka.bootstrap, "--new-base", "--json", code=3
        )
        restored = ottla("restore", "cluster", url, "--dir", tmp_path / "data", "--json")
        assert json.loads(restored)["endOffsets"]["vitals"] == [2]

        assert "--keep" not in ottla("backup", "run", url, kafka.bootstrap, "--keep", period, "--json")
    assert len(list(url.glob("*/data"))) == 2
