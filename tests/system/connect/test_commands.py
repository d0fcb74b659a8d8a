"""Tests for `ottla connect` with a real worker."""

import json
import os
import re
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import quote
from uuid import uuid4

import pytest

from ottla.cli.main import run
from ottla.testing import Kafka
from tests.system.connect.worker_process import WorkerProcess, distributed, lines_of

Command = Callable[..., tuple[int, str]]


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("files")


@pytest.fixture(scope="module")
def shared_worker(files: Path, kafka: Kafka) -> Iterator[WorkerProcess]:
    with WorkerProcess(files, kafka.bootstrap, distributed(uuid4().hex)) as process:
        yield process.start()


@pytest.fixture
def worker(shared_worker: WorkerProcess) -> Iterator[WorkerProcess]:
    yield shared_worker
    for name in shared_worker.request("GET", "/connectors")[1]:
        shared_worker.request("DELETE", f"/connectors/{quote(name)}")


@pytest.fixture
def connect(worker: WorkerProcess, capsys: pytest.CaptureFixture[str]) -> Command:
    def command(*words: object) -> tuple[int, str]:
        code = run(["connect", *map(str, words), "--connect", worker.url])
        return code, "".join(capsys.readouterr()).replace(f"Connect worker: {worker.url}\n", "")

    return command


def save(folder: Path, name: str, **keys: object) -> None:
    config = {"connector.class": "GeneratorSource", "topic": "t", "records.max": 0, **keys}
    (folder / f"{name}.json").write_text(json.dumps({"name": name, "config": config}))


def test_apply_shows_the_diff_and_updates_connectors_to_match_the_files(
    connect: Command, worker: WorkerProcess, tmp_path: Path
) -> None:
    for name in ("changed", "deleted", "same"):
        save(tmp_path, name)
    connect("apply", tmp_path, "--yes")
    save(tmp_path, "changed", topic="u")
    (tmp_path / "deleted.json").unlink()
    shown = "- deleted\n~ changed\n    - topic=t\n    + topic=u\n"
    assert connect("apply", tmp_path, "--prune", "--dry-run") == (0, shown)
    planned = json.loads(connect("apply", tmp_path, "--prune", "--dry-run", "--json")[1])
    assert [change["action"] for change in planned["changes"]] == ["delete", "change"]
    assert connect("apply", tmp_path, "--prune", "--yes") == (
        0,
        f"{shown}Deleted deleted.\nChanged changed.\n",
    )
    assert connect("apply", tmp_path) == (0, "The cluster already matches the files.\n")


def test_apply_does_not_delete_connectors_without_prune(
    connect: Command, worker: WorkerProcess, tmp_path: Path
) -> None:
    save(tmp_path, "other")
    connect("apply", tmp_path, "--yes")
    (tmp_path / "other.json").unlink()
    save(tmp_path, "new")
    assert "deleted only with --prune: other." in connect("apply", tmp_path, "--yes")[1]
    assert sorted(worker.request("GET", "/connectors")[1]) == ["new", "other"]


def test_apply_changes_nothing_if_one_file_is_invalid(
    connect: Command, worker: WorkerProcess, tmp_path: Path
) -> None:
    save(tmp_path, "a")
    save(tmp_path, "b", seed="x")
    code, output = connect("apply", tmp_path, "--yes")
    assert (code, worker.request("GET", "/connectors")[1]) == (1, [])
    assert "connector b: It is invalid:\n  seed: Invalid value x" in output


def test_apply_changes_nothing_without_confirmation(
    connect: Command, worker: WorkerProcess, tmp_path: Path
) -> None:
    save(tmp_path, "a")
    assert (connect("apply", tmp_path)[0], worker.request("GET", "/connectors")[1]) == (1, [])


def test_a_yaml_connector_is_exported_without_its_secret_and_still_matches(
    worker: WorkerProcess, kafka: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "secret").write_text("swordfish\n")
    config = "{connector.class: GeneratorSource, topic: t, records.max: 0, password: !file secret}"
    (tmp_path / "a.yaml").write_text(f"connectors: {{a: {{config: {config}}}}}")
    exported = tmp_path / "exported/connectors.yaml"
    for words in (["apply", tmp_path, "--yes"], ["export", exported.parent], ["apply", exported]):
        assert run([*map(str, words), kafka.bootstrap, "--connect", worker.url]) == 0
    assert "swordfish" not in capsys.readouterr().out + exported.read_text()


def test_apply_rejects_an_empty_directory(connect: Command, tmp_path: Path) -> None:
    assert connect("apply", tmp_path, "--yes")[0] == 1


def test_apply_does_not_print_secrets(connect: Command, tmp_path: Path) -> None:
    save(tmp_path, "a", password="swordfish")
    assert "swordfish" not in connect("apply", tmp_path, "--yes")[1] + connect("apply", tmp_path, "--yes")[1]


def test_apply_changes_a_connector_only_if_its_hidden_value_differs(connect: Command, tmp_path: Path) -> None:
    save(tmp_path, "a", pin="swordfish")
    connect("apply", tmp_path, "--yes")
    assert "connector a" not in connect("apply", tmp_path, "--yes")[1]
    save(tmp_path, "a", pin="marlin")
    assert "pin has a new hidden value" in connect("apply", tmp_path, "--yes")[1]


def test_the_overview_shows_why_a_task_has_failed(
    connect: Command, worker: WorkerProcess, files: Path
) -> None:
    (files / "symptom").touch()
    worker.put("ill", "ill.Ill", illness="raises", symptom=files / "symptom")
    worker.expect(lambda: worker.trace("ill"))
    output = worker.expect(lambda: (shown := connect())[0] == 3 and shown[1])
    assert "ill        source  FAILED" in str(output)
    assert "ill, task 0: " in str(output)


def test_dead_letters_are_delivered_once_their_cause_is_fixed(
    connect: Command, worker: WorkerProcess, files: Path, kafka: Kafka
) -> None:
    topic, dead, sink = kafka.topic(), kafka.topic(), files / "replayed"
    kafka.produce(topic, b"no JSON")
    keys = {
        "file": sink,
        "topics": topic,
        "errors_tolerance": "all",
        "errors_deadletterqueue_topic_name": dead,
    }
    worker.put("out", "FileStreamSink", **keys, value_converter="JsonConverter")
    kafka.read(dead, 1, timeout_ms=120_000)
    worker.request("PUT", "/connectors/out/pause")
    worker.expect(lambda: [task["state"] for task in worker.tasks("out")], equals=["PAUSED"])
    worker.put("out", "FileStreamSink", **keys)
    worker.request("PUT", "/connectors/out/resume")
    assert run(["dead-letters", "replay", dead, kafka.bootstrap, "--all", "--yes"]) == 0
    worker.expect(lambda: lines_of(sink), equals=["no JSON"])
    assert len(kafka.read(topic)) == 1


def test_the_command_explains_how_to_start_a_worker_if_none_is_running(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert run(["connect", "--connect", "127.0.0.1:1"]) == 1
    assert "connect start" in capsys.readouterr().err


def test_apply_compares_settings_for_a_plugin_installed_only_on_the_worker(
    connect: Command, files: Path, tmp_path: Path
) -> None:
    text = f"\ufeffname=ill\nconnector.class=ill.Ill\nillness=raises\nsymptom={files}/none\n"
    (tmp_path / "ill.properties").write_text(text)
    assert "+ illness=raises" in connect("apply", tmp_path, "--yes")[1]
    assert connect("apply", tmp_path) == (0, "The cluster already matches the files.\n")


def test_apply_escapes_control_characters(connect: Command, tmp_path: Path) -> None:
    save(tmp_path, "a", topic="\x1b[2J\n- b")
    assert "+ topic=\\x1b[2J\\n- b\n" in connect("apply", tmp_path, "--dry-run")[1]


@pytest.mark.parametrize("url", ["http://[x", "http://ana:tiger@localhost:1", "ftp://localhost"])
def test_an_invalid_url_is_explained_without_being_echoed(
    url: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["connect", "--connect", url]) == 2
    error = capsys.readouterr().err
    assert "A URL must" in error
    assert url not in error


def test_thousands_of_transformations_are_rejected(worker: WorkerProcess) -> None:
    keys = {"connector.class": "GeneratorSource", "topic": "t"}
    for many in ({"transforms": "a," * 2_000}, {f"transforms.{at}.type": "Filter" for at in range(2_000)}):
        assert "at most 500" in worker.request("PUT", "/connectors/a/config", keys | many)[1]


def test_pause_resume_and_restart_return_once_the_tasks_are_in_the_new_state(
    connect: Command, worker: WorkerProcess
) -> None:
    name = "ward 1"

    def states() -> list[str]:
        return [task["state"] for task in worker.tasks(quote(name))]

    def starts() -> int:
        return worker.log.count(f"Starting task {name}-0")

    worker.put(quote(name), "GeneratorSource", topic="t", records_max=0)
    worker.expect(states, equals=["RUNNING"])

    assert connect("restart", name) == (0, "Restarted connector ward 1. It is RUNNING.\n")
    assert (states(), starts()) == (["RUNNING"], 2)
    assert connect("pause", name) == (0, "Paused connector ward 1. It is PAUSED.\n")
    assert states() == ["PAUSED"]
    assert connect("restart", name) == (0, "Restarted connector ward 1. It is PAUSED.\n")
    assert json.loads(connect("resume", name, "--json")[1])["connectors"][0]["state"] == "RUNNING"
    assert (states(), starts()) == (["RUNNING"], 3)


def test_a_failing_connector_gives_code_3_only_to_the_commands_that_name_it(
    connect: Command, worker: WorkerProcess, files: Path, kafka: Kafka
) -> None:
    worker.put("broken", "FileStreamSink", file=files / "missing/out", topics=kafka.topic())
    worker.put("healthy", "GeneratorSource", topic="t", records_max=0)
    worker.expect(lambda: worker.trace("broken") and worker.tasks("healthy"))

    code, output = connect("restart", "broken")
    assert code == 3
    assert output.startswith("The connector broken did not reach the state RUNNING.")
    assert "missing/out" in output

    code, output = connect("healthy")
    assert code == 0
    assert re.search(
        rf"healthy: source, GeneratorSource, RUNNING\n\nTASK .*\n +0  RUNNING  {worker.id}", output
    )
    assert "broken" not in output
    assert connect("broken")[0] == 3
    assert connect("healty") == (1, "ottla connect: There is no connector healty. Did you mean healthy?\n")


def test_a_state_that_is_not_reached_in_time_gives_code_3(
    connect: Command, worker: WorkerProcess, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ottla.cli.commands.connect.lifecycle._TIMEOUT_S", 0)
    worker.put("late", "GeneratorSource", topic="t", records_max=0)
    worker.expect(lambda: worker.tasks("late"))
    for pid in (stopped := worker.descendants()):
        os.kill(pid, signal.SIGSTOP)
    try:
        code, output = connect("pause", "late")
    finally:
        for pid in stopped:
            os.kill(pid, signal.SIGCONT)
    assert code == 3
    assert "did not reach the state PAUSED" in output
