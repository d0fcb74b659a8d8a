"""Tests that the topic ends with a file's latest version when the file is replaced repeatedly."""

import os
from pathlib import Path
from random import Random

import pytest

from ottla.testing import SourceDriver
from tests.connect.connectors.test_folder_source import values, watching
from tests.support.seeded import blocks

_STATES = ("yes", "no", "n/a", "unknown")


def overwrite(file: Path, text: str) -> None:
    file.write_text(text)


def upload_and_rename(file: Path, text: str) -> None:
    upload = file.with_name(".upload")
    upload.write_text(text)
    upload.replace(file)


def delete_and_create(file: Path, text: str) -> None:
    file.unlink(missing_ok=True)
    file.write_text(text)


def keep_a_backup(file: Path, text: str) -> None:
    if file.exists():
        file.replace(file.with_suffix(".bak"))
    file.write_text(text)


def states(source: SourceDriver) -> list[str]:
    return [row["isolation"] for row in values(source)]


@pytest.mark.parametrize("restarts", [False, True])
def test_content_that_reappears_after_other_content_is_read_again(restarts: bool, tmp_path: Path) -> None:
    found = []
    with watching(tmp_path, format="csv") as source:
        for state in ("yes", "no", "yes", "yes", "no"):
            upload_and_rename(tmp_path / "isolation.csv", f"patient,isolation\n4711,{state}\n")
            found += [record.value["isolation"] for record in source.read()]
            if restarts:
                source.restart()

        assert found + states(source) == ["yes", "no", "yes", "no"]


@pytest.mark.integration
@pytest.mark.parametrize("seed", blocks(200, quick=6))
def test_the_topic_ends_with_the_last_version_after_any_history(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    file = tmp_path / "isolation.csv"
    expected: list[str] = []
    found: list[str] = []

    with watching(tmp_path, format="csv") as source:
        for minute in range(20):
            if random.random() < 0.2:
                file.unlink(missing_ok=True)
                found += states(source)

            state = random.choice(_STATES)
            replace = random.choice([overwrite, upload_and_rename, delete_and_create])
            replace(file, f"patient,isolation\n4711,{state}\n")
            os.utime(file, (60 * minute, 60 * minute))  # the file system's clock is coarser than this loop
            if state not in expected[-1:]:
                expected.append(state)

            for _ in range(2):
                if random.random() < 0.3:
                    source.restart()
                found += states(source)
            assert found == expected


@pytest.mark.parametrize("restarts", [False, True])
def test_reappearing_content_is_not_mistaken_for_a_renamed_backup(restarts: bool, tmp_path: Path) -> None:
    found = []
    with watching(tmp_path, pattern="*.csv") as source:
        for state in ("yes", "no", "yes", "no"):
            keep_a_backup(tmp_path / "isolation.csv", f"{state}\n")
            if restarts:
                source.restart()
            found += values(source)

    assert found == ["yes", "no", "yes", "no"]


def test_a_backup_that_is_restored_by_renaming_is_read_again(tmp_path: Path) -> None:
    found = []
    with watching(tmp_path, pattern="*.csv") as source:
        for state in ("yes", "no"):
            keep_a_backup(tmp_path / "isolation.csv", f"{state}\n")
            found += values(source)
        (tmp_path / "isolation.bak").replace(tmp_path / "isolation.csv")

        assert found + values(source) == ["yes", "no", "yes"]


def test_a_file_overwritten_with_a_changed_middle_and_extra_rows_is_read_again(
    tmp_path: Path,
) -> None:
    others = "1,N\n" * 1100
    overwrite(tmp_path / "a", f"{others}4711,N\n{others}")
    with watching(tmp_path) as source:
        values(source)
        overwrite(tmp_path / "a", f"{others}4711,Y\n{others}4712,N\n")

        assert "4711,Y" in values(source)


def test_unchanged_content_is_not_read_again_after_the_file_was_briefly_empty(tmp_path: Path) -> None:
    found = []
    with watching(tmp_path) as source:
        for text in ("yes\n", "", "yes\n"):
            upload_and_rename(tmp_path / "a", text)
            found += values(source)

    assert found == ["yes"]


def test_a_new_file_counts_as_a_rename_if_an_identical_one_disappears_at_the_same_time(
    tmp_path: Path,
) -> None:
    (tmp_path / "monday").write_text("ok\n")
    with watching(tmp_path) as source:
        values(source)
        (tmp_path / "tuesday").write_text("ok\n")
        (tmp_path / "monday").unlink()

        assert values(source) == []


@pytest.mark.parametrize("restarts", [False, True])
def test_repeated_rotation_reads_each_line_once(restarts: bool, tmp_path: Path) -> None:
    names = [tmp_path / name for name in ("a.log", "a.log.1", "a.log.2")]
    found = []
    with watching(tmp_path) as source:
        for number in range(6):
            for newer, older in ((names[1], names[2]), (names[0], names[1])):
                if newer.exists():
                    newer.replace(older)
            names[0].write_text(f"{number}\n")

            if restarts:
                source.restart()
            found += values(source)

    assert found == list("012345")
