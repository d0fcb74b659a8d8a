"""Tests that one command upgrades a cluster formatted for an older release to all the latest features."""

from pathlib import Path

import pytest

from ottla.cli.main import run
from tests.support.nodes.our_cluster import our_cluster
from tests.support.waiting import wait_until


def test_upgrading_by_release_version_enables_all_features_on_a_static_quorum(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with our_cluster(tmp_path, combined=1, release="4.0.2") as cluster:
        features = ["features", "--bootstrap-server", cluster.bootstrap]

        def has_all_features() -> bool:
            run([*features, "describe"])
            rows = [line.split() for line in capsys.readouterr().out.splitlines()]
            return len(rows) == 7 and all(row[5] == row[7] for row in rows)  # highest and finalized level

        assert not has_all_features()
        assert run([*features, "upgrade", "--release-version", "4.4"]) == 0
        assert capsys.readouterr().out.count("was upgraded to") == 7
        wait_until(has_all_features, "the features of 4.4")
