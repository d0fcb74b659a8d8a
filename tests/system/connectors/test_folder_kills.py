"""Tests that a real task, killed at each step of a move to `finished.path`, loses and repeats nothing."""

from pathlib import Path

import pytest

from tests.system.connectors.deployment import deployed

NAMES = ("before-claim", "after-claim", "before-move", "after-move", "after-move")
"""The files to deliver, in order. The last one has the same name and content as the one before."""


@pytest.mark.parametrize("exactly_once", ["enabled", pytest.param("disabled", marks=pytest.mark.slow)])
def test_a_task_that_is_killed_during_a_move_delivers_each_line_once(
    exactly_once: str, tmp_path: Path
) -> None:
    folder = tmp_path / "in"
    finished = folder / "finished"
    finished.mkdir(parents=True)
    settings = {"folder": folder, "finished_path": finished, "last_line_wait_ms": 0}
    expected = []

    with deployed(tmp_path, exactly_once_source_support=exactly_once) as deployment:
        worker = deployment.worker
        topic = deployment.kafka.topic()
        worker.put("files", "killed_mover.KilledMover", topic=topic, **settings)

        for count, name in enumerate(NAMES, 1):
            (folder / ".upload").write_text(f"{name} 1\n")
            (folder / ".upload").rename(folder / name)
            expected.append(f"{name} 1")

            worker.expect((tmp_path / f"killed-{name}").exists)
            worker.expect(lambda: len(list(finished.iterdir())), equals=count)
            deployment.kafka.read(topic, len(expected), timeout_ms=120_000)
            worker.expect(lambda: list(folder.glob(".reading/*/*")), equals=[])

        assert [(record.value or b"").decode() for record in deployment.kafka.read(topic)] == expected
    assert sorted(line for path in finished.iterdir() for line in path.read_text().splitlines()) == sorted(
        expected
    )
