"""Tests for features that work on Windows without a broker. This file runs in GitHub's `windows` job and
under Wine."""

import math
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from ottla.cli.catalogue import OWN_MODULES, TOOL_MODULES, UNIX_COMMANDS
from ottla.cli.main import run
from ottla.net.tls.contexts import client_context
from ottla.net.tls.settings import TlsSettings
from ottla.ottla_command import ottla_command, portable_command
from ottla.protocol.ids import TopicPartition
from ottla.schemas.protobuf.compiler import compile_file
from ottla.streams import App, Driver, Topic
from ottla.streams.settings import UnusableSetting
from ottla.streams.state.backends.disk import DiskState
from ottla.streams.state.backends.task_directory import delete_if_unused

REFUSAL = "does not run on Windows, so run it in Docker or in WSL 2."
STORES = {"counts": "key-value"}
CHANGELOG = TopicPartition("changelog", 0)


def python(code: str) -> str:
    done = subprocess.run([sys.executable, "-c", code], input="", capture_output=True, text=True, timeout=120)
    return done.stdout + done.stderr


def test_the_test_drivers_run_an_application(streams_driver: Callable[[App], Driver]) -> None:
    lines = Topic("lines", value=str)
    app = App("word-count")
    words = app.stream(lines).flat_map_values(str.split, value=str)
    counts = words.group_by(str.lower, key=str).count("counts")
    driver = streams_driver(app)
    driver.send(lines, "to be or not to be")
    assert dict(driver.query(counts)) == {"to": 2, "be": 2, "or": 1, "not": 1}


def test_a_store_keeps_only_what_was_committed(tmp_path: Path) -> None:
    with closing(DiskState(tmp_path / "año/0_0", STORES)) as state:
        state.storage("counts").put(b"bed", b"1" * 100_000)
        state.commit({CHANGELOG: 1})
        state.storage("counts").delete(b"bed")
    with closing(DiskState(tmp_path / "año/0_0", STORES)) as state:
        assert (state.storage("counts").get(b"bed"), state.offsets) == (b"1" * 100_000, {CHANGELOG: 1})


def test_an_open_store_can_be_cleared(tmp_path: Path) -> None:
    with closing(DiskState(tmp_path / "0_0", STORES)) as state:
        state.storage("counts").put(b"bed", b"1")
        state.commit({CHANGELOG: 1})
        assert list(state.storage("counts").range())
        state.clear("other changelogs")
        assert not list(state.storage("counts").range())


def test_a_store_is_deleted_only_after_it_is_closed(tmp_path: Path) -> None:
    with closing(DiskState(tmp_path / "0_0", STORES)):
        assert not delete_if_unused(tmp_path / "0_0", math.inf)
    assert delete_if_unused(tmp_path / "0_0", math.inf)


def test_lmdb_does_not_preallocate_its_map_size_on_disk(tmp_path: Path) -> None:
    free_bytes = shutil.disk_usage(tmp_path).free
    with closing(DiskState(tmp_path / "0_0", STORES)):
        assert free_bytes - shutil.disk_usage(tmp_path).free < 10**10


def test_a_process_pool_is_rejected() -> None:
    with pytest.raises(UnusableSetting, match="start the program several times"):
        App("pool").run(processes=2)


def test_an_inline_private_key_is_loaded(tmp_path: Path) -> None:
    assert run(["certificates", str(tmp_path), "node", "localhost"]) == 0
    pem = (tmp_path / "node.pem").read_text()
    client_context(TlsSettings(keystore_key=pem, keystore_certificate_chain=pem))


def test_a_protobuf_schema_with_imports_compiles() -> None:
    imports = ("google/type/date.proto", "google/protobuf/timestamp.proto", "lab/unit.proto")
    schema = 'syntax = "proto3";' + "".join(f'import "{name}";' for name in imports)
    files = compile_file(schema, (("lab/unit.proto", 'syntax = "proto3";'),))
    assert [file.name for file in files] == [*imports, "default"]


def test_ctrl_c_interrupts_a_blocking_call() -> None:
    assert "KeyboardInterrupt" in python("""
import asyncio, signal, threading
from ottla.client.blocking.loop_bridge import Caller

async def wait_forever():
    threading.Timer(0.5, signal.raise_signal, [signal.SIGINT]).start()
    await asyncio.sleep(3600)

Caller().run(wait_forever)
""")


def test_ctrl_c_wakes_an_event_loop_that_has_used_a_blocking_client() -> None:
    assert "KeyboardInterrupt" in python("""
import asyncio, signal, threading
from ottla.client.blocking.loop_bridge import background_loop

async def wait_forever():
    background_loop()
    threading.Timer(0.5, signal.raise_signal, [signal.SIGINT]).start()
    await asyncio.sleep(3600)

asyncio.run(wait_forever())
""")


def test_a_child_process_learns_that_its_parent_has_exited(tmp_path: Path) -> None:
    (tmp_path / "program.py").write_text("""
import asyncio, multiprocessing, os
from ottla.host.signals import on_parent_exit

async def wait_for_parent(started):
    exited = asyncio.Event()
    on_parent_exit(exited.set)
    started.set()
    await exited.wait()

def child(started):
    asyncio.run(wait_for_parent(started))
    print("orphaned")

if __name__ == "__main__":
    started = multiprocessing.Event()
    multiprocessing.Process(target=child, args=(started,)).start()
    started.wait()
    os._exit(0)
""")
    assert b"orphaned" in subprocess.check_output([sys.executable, tmp_path / "program.py"], timeout=120)


@pytest.mark.parametrize("name", OWN_MODULES | TOOL_MODULES)
def test_each_command_prints_its_help_or_is_rejected(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    run([name, "--help"])
    output = "".join(capsys.readouterr())
    assert "The Python package" not in output
    assert (REFUSAL in output) == (name in UNIX_COMMANDS)


@pytest.mark.parametrize("line", ["start", "server-start a", "run-class kafka.Kafka a", "connect start"])
def test_starting_a_node_or_worker_fails_with_a_one_line_error(
    line: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(line.split()) == 1
    [error] = capsys.readouterr().err.splitlines()
    assert error.endswith(REFUSAL)


@pytest.mark.parametrize("fixture", ["kafka", "kafka_process"])
def test_the_test_broker_fixtures_fail_on_windows(fixture: str, request: pytest.FixtureRequest) -> None:
    with pytest.raises(pytest.fail.Exception, match=f"^The test broker {REFUSAL}$"):
        request.getfixturevalue(fixture)


def test_a_suggested_command_runs_in_the_shell() -> None:
    done = subprocess.run(ottla_command("a & b's"), shell=True, input=b"", capture_output=True)
    assert b'No such command "a & b\'s"' in done.stderr


@pytest.mark.parametrize("name", ['a"b', "$(exit)", "%PATH%", "a`b", "a\nb"])
def test_a_suggested_command_contains_no_shell_metacharacters(name: str) -> None:
    assert name not in portable_command("groups", name)


def test_a_command_ends_quietly_if_its_reader_closes_the_pipe() -> None:
    command = [sys.executable, "-m", "ottla", "help"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.close()
        assert (process.stderr.read(), process.wait()) == (b"", 0)
