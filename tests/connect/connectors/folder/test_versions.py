"""Tests that the topic ends with a file's latest version when the file is replaced repeatedly."""

import os
from pathlib import Path
from random import Random
from zlib import crc32

import pytest

from ottla.connect import ConnectError
from ottla.connect.core.source_offsets import SourceOffset, encode_key
from ottla.testing import SourceDriver
from tests.connect.connectors.folder.test_source import A_MINUTE, AT_ONCE, LOGS, values, watching
from tests.connect.connectors.test_file_stream import append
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


@pytest.mark.parametrize("pattern", ["*", "*.csv"])
@pytest.mark.parametrize("restarts", [False, True])
def test_reappearing_content_is_not_mistaken_for_a_renamed_backup(
    restarts: bool, pattern: str, tmp_path: Path
) -> None:
    found = []
    with watching(tmp_path, pattern=pattern) as source:
        for minute, state in enumerate(("yes", "no", "yes", "no"), 1):
            keep_a_backup(tmp_path / "isolation.csv", f"{state}\n")
            os.utime(tmp_path / "isolation.csv", (60 * minute, 60 * minute))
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


def replace_monday_with_tuesday(folder: Path) -> None:
    (folder / "tuesday").write_text("order\norder\n")
    (folder / "monday").unlink()


def write_monday(folder: Path) -> None:
    (folder / "monday").write_text("order\n")
    os.utime(folder / "monday", (60, 60))


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(("choice", "count"), [(AT_ONCE, 2), (A_MINUTE, 2), (LOGS, 1)])
def test_the_choice_decides_whether_known_bytes_under_a_new_name_are_a_new_file(
    choice: dict[str, int], count: int, restarts: bool, tmp_path: Path
) -> None:
    write_monday(tmp_path)
    with watching(tmp_path, **choice) as source:
        values(source)
        replace_monday_with_tuesday(tmp_path)
        if restarts:
            source.restart()
        assert values(source) == ["order"] * count


def test_without_a_choice_known_bytes_under_a_new_name_stop_the_task(tmp_path: Path) -> None:
    write_monday(tmp_path)
    with watching(tmp_path) as source:
        values(source)
        replace_monday_with_tuesday(tmp_path)
        for _ in range(2):
            with pytest.raises(ConnectError, match=r"tuesday begins like monday.*last\.line\.wait\.ms"):
                values(source)
            source.restart()


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("choice", [{}, AT_ONCE, LOGS])
def test_a_plain_rename_never_repeats_a_file(choice: dict[str, int], restarts: bool, tmp_path: Path) -> None:
    write_monday(tmp_path)
    with watching(tmp_path, **choice) as source:
        values(source)
        (tmp_path / "monday").rename(tmp_path / "archived")
        if restarts:
            source.restart()
        assert values(source) == []


@pytest.mark.parametrize("replace", [overwrite, upload_and_rename, delete_and_create, keep_a_backup])
def test_a_cumulative_export_delivers_only_its_additions(replace, tmp_path: Path) -> None:
    found = []
    with watching(tmp_path, pattern="*.csv") as source:
        for count in (1, 2, 3):
            replace(tmp_path / "doses.csv", "10 mg\n" * count)
            found += values(source)

    assert found == ["10 mg"] * 3


def test_a_cumulative_export_continues_after_its_name_was_unused_for_a_while(tmp_path: Path) -> None:
    (tmp_path / "doses.csv").write_text("10 mg\n")
    with watching(tmp_path, pattern="*.csv", **AT_ONCE) as source:
        found = values(source)
        (tmp_path / "doses.csv").rename(tmp_path / "doses.bak")
        found += values(source)
        (tmp_path / "doses.csv").write_text("10 mg\n20 mg\n")

        assert found + values(source) == ["10 mg", "20 mg"]


@pytest.mark.parametrize("restarts", [False, True])
def test_without_a_choice_a_repeat_of_a_backup_stops_the_task(restarts: bool, tmp_path: Path) -> None:
    (tmp_path / "doses.csv").write_text("10 mg\n")
    with watching(tmp_path, pattern="*.csv") as source:
        values(source)
        (tmp_path / "doses.csv").rename(tmp_path / "doses.bak")
        values(source)
        (tmp_path / "other.csv").write_text("10 mg\n")
        assert values(source) == ["10 mg"]

        if restarts:
            source.restart()
        (tmp_path / "doses.csv").write_text("10 mg\n20 mg\n")
        with pytest.raises(ConnectError, match=r"doses\.csv begins like doses\.bak.*last\.line\.wait\.ms"):
            values(source)


@pytest.mark.parametrize("pattern", ["*", "*.csv"])
@pytest.mark.parametrize("suffix", [".part", ".FILEPART", ".3f9c0a71.partial", ".crdownload", ".tmp"])
def test_an_upload_under_a_temporary_name_is_a_new_file_that_is_read_once(
    suffix: str, pattern: str, tmp_path: Path
) -> None:
    (tmp_path / "monday.csv").write_text("order\n")
    os.utime(tmp_path / "monday.csv", (60, 60))
    upload = tmp_path / f"tuesday.csv{suffix}"
    with watching(tmp_path, pattern=pattern, **AT_ONCE) as source:
        values(source)
        (tmp_path / "monday.csv").unlink()
        upload.write_text("order\n12")
        found = values(source)

        append(upload, b"5\n")
        upload.rename(tmp_path / "tuesday.csv")
        assert found + values(source) == ["order", "125"]


def test_a_temporary_name_is_read_if_the_pattern_asks_for_it(tmp_path: Path) -> None:
    (tmp_path / "a.tmp").write_text("1\n")
    with watching(tmp_path, pattern="*.TMP") as source:
        assert values(source) == ["1"]


def test_a_log_that_is_rotated_to_a_temporary_name_is_read_to_its_end(tmp_path: Path) -> None:
    write_monday(tmp_path)
    with watching(tmp_path, **LOGS) as source:
        values(source)
        append(tmp_path / "monday", b"last\n")
        (tmp_path / "monday").rename(tmp_path / "monday.tmp")
        assert values(source) == ["last"]


@pytest.mark.parametrize(("choice", "name"), [({}, "tuesday.csv"), (AT_ONCE, "tuesday.csv.new")])
def test_a_header_alone_is_no_evidence_of_a_rename(choice: dict[str, int], name: str, tmp_path: Path) -> None:
    (tmp_path / "monday.csv").write_text("glucose\n")
    os.utime(tmp_path / "monday.csv", (60, 60))
    with watching(tmp_path, format="csv", pattern="*.csv", **choice) as source:
        values(source)
        (tmp_path / "monday.csv").unlink()
        (tmp_path / name).write_text("glucose\n12")
        source.restart()
        found = values(source)

        append(tmp_path / name, b"5\n")
        (tmp_path / name).rename(tmp_path / "tuesday.csv")
        assert found + values(source) == [{"glucose": "125"}]


def test_an_offset_without_a_modification_time_resumes_a_half_read_file(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("1\n2\n")
    with watching(tmp_path) as source:
        store_old_offset(source, "a", b"1\n")
        assert values(source) == ["2"]


def store_old_offset(source: SourceDriver, name: str, data: bytes) -> None:
    """Restart a source with an offset in the format of 0.1.0."""
    partition = {"file": "3f9c0a71d2b4e865"}
    offset = {"filename": name, "position": len(data), "checksum": crc32(data)}
    source._stored[encode_key("", partition)] = SourceOffset(partition, offset)
    source.restart()


def test_a_log_may_be_rotated_onto_a_name_from_which_nothing_was_read(tmp_path: Path) -> None:
    (tmp_path / "a.log.1").write_text("cut of")
    os.utime(tmp_path / "a.log.1", (60, 60))
    (tmp_path / "a.log").write_text("1\n")
    with watching(tmp_path, **LOGS) as source:
        found = values(source)
        (tmp_path / "a.log").replace(tmp_path / "a.log.1")
        assert found + values(source) == ["1"]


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
