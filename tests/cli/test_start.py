"""Tests for `ottla start`: arguments, files, output, shutdown and error messages."""

import json
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin
from ottla.server.config.definitions import KAFKA_SERIES
from ottla.server.node.first_start.quick_start import choose_ports
from ottla.server.node.system.ports import is_free
from tests.support.console import Visitor
from tests.support.nodes.ottla_node import both_listeners
from tests.support.nodes.start_command import STARTED, environment, properties, refused, started, stop
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def responds(host: str, port: int) -> bool:
    with socket.create_connection((host, port), timeout=5) as connection:
        connection.sendall(
            bytes.fromhex("0000000a00120000000000070000")
        )  # ApiVersions v0 without a client id
        return len(connection.recv(8)) == 8


def test_the_default_data_directory_is_named_data(tmp_path: Path) -> None:
    port, _ = free_ports(2)
    with started(["--port", str(port)], tmp_path) as process:
        assert (tmp_path / "data/meta.properties").exists()
        assert responds("127.0.0.1", port)
        assert stop(process) == 0


def test_a_node_listens_only_on_the_ipv4_and_ipv6_loopback_addresses(tmp_path: Path) -> None:
    with started(["--port", "0"], tmp_path) as process:
        listening = subprocess.run(
            ["python3", "-c", LISTENING, str(process.pid)], capture_output=True, text=True, check=True
        ).stdout.split()
        assert set(listening) <= {"127.0.0.1", "::1"}
        assert "127.0.0.1" in listening


LISTENING = """
import os, sys
inodes = {os.readlink(f"/proc/{sys.argv[1]}/fd/{fd}") for fd in os.listdir(f"/proc/{sys.argv[1]}/fd")}
for table, loopback in (("tcp", "0100007F"), ("tcp6", "00000000000000000000000001000000")):
    for line in open(f"/proc/net/{table}").readlines()[1:]:
        words = line.split()
        if words[3] == "0A" and f"socket:[{words[9]}]" in inodes:
            host = words[1].partition(":")[0]
            print({"0100007F": "127.0.0.1", "00000000000000000000000001000000": "::1"}.get(host, host))
"""


def test_a_restart_reuses_the_formatted_directory(tmp_path: Path) -> None:
    contents = set()
    for _ in range(2):
        with started(["kept", "--port", "0"], tmp_path) as process:
            assert stop(process) == 0
        contents.add((tmp_path / "kept/meta.properties").read_text())
    assert len(contents) == 1


def test_a_temporary_node_deletes_its_directory(tmp_path: Path) -> None:
    with started(["--temporary", "--port", "0"], tmp_path, TMPDIR=str(tmp_path)) as process:
        assert list(tmp_path.glob("ottla-*/meta.properties"))
        assert stop(process) == 0
    assert not list(tmp_path.glob("ottla-*"))


@pytest.mark.parametrize(("options", "expected"), [([], 1), (["--temporary"], 2**63 - 1)])
def test_only_a_temporary_node_skips_fsync(tmp_path: Path, options: list[str], expected: int) -> None:
    port, _ = free_ports(2)
    with (
        started([*options, "--port", str(port)], tmp_path, TMPDIR=str(tmp_path)),
        Admin(bootstrap_servers=f"localhost:{port}") as admin,
    ):
        admin.create_topic("doses")
        (entries,) = admin.describe_configs(["doses"]).values()
    assert {entry.name: entry.value for entry in entries}["flush.messages"] == str(expected)


def test_a_temporary_node_that_fails_to_start_deletes_its_directory(tmp_path: Path) -> None:
    refused(["--temporary", "--override", "num.partitions=0"], tmp_path, TMPDIR=str(tmp_path))
    assert not list(tmp_path.glob("ottla-*"))


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_stops_a_node_cleanly(tmp_path: Path, how: signal.Signals) -> None:
    with started(["--port", "0"], tmp_path) as process:
        assert stop(process, how) == 0
    assert (tmp_path / "data/.kafka_cleanshutdown").exists()
    assert "shut down completed" in (tmp_path / "out").read_text()


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_during_startup_stops_a_node_cleanly(tmp_path: Path, how: signal.Signals) -> None:
    arguments = ["--port", "0", "--override", "num.io.threads=3"]
    with started(arguments, tmp_path, until="Ignored num.io.threads") as process:
        time.sleep(0.05)
        code = stop(process, how)
    assert code in (0, 130, -how)  # an interrupt before the node handles signals ends the Python process
    assert "Traceback" not in (tmp_path / "out").read_text()


@pytest.fixture(scope="module")
def output(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The output of a node that has started and stopped."""
    directory = tmp_path_factory.mktemp("node")
    with started(["--port", str(free_ports(1)[0])], directory, until="[KafkaServer id=1] started") as process:
        stop(process)
    return (directory / "out").read_text()


def test_log_lines_use_the_kafka_format(output: str) -> None:
    pattern = r"\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\] (INFO|WARN) .* \([\w.]+\)"
    assert all(re.fullmatch(pattern, line) for line in output.splitlines()), output


def test_a_node_announces_readiness_without_a_terminal(output: str) -> None:
    assert re.search(r"is ready: Kafka clients connect to localhost:\d+", output)


def test_a_node_prints_the_port_that_it_selected(tmp_path: Path) -> None:
    with started(["--port", "0"], tmp_path, until="bootstrap.servers="):
        [address] = re.findall(
            r"^bootstrap.servers=localhost:(\d+)$", (tmp_path / "out").read_text(), re.MULTILINE
        )
    assert int(address) > 0


def test_a_node_keeps_running_when_its_output_pipe_is_closed(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    command = [sys.executable, "-m", "ottla", "start", "--temporary", "--port", str(port)]
    reader, writer = os.pipe()
    os.close(reader)
    with subprocess.Popen(command, stdout=writer, cwd=tmp_path, env=environment()) as process:
        os.close(writer)
        health = [sys.executable, "-m", "ottla", "health", f"localhost:{port}"]
        wait_until(
            lambda: subprocess.run(health, env=environment(), capture_output=True).returncode, equals=0
        )
        process.terminate()
        assert process.wait(30) == 0


def test_a_node_logs_the_lines_that_container_tools_wait_for(output: str) -> None:
    assert STARTED in output
    assert "Transitioning from RECOVERY to RUNNING" in output


def test_log_lines_are_json_on_request(tmp_path: Path) -> None:
    with started(["--port", str(free_ports(1)[0]), "--log-format", "json"], tmp_path) as process:
        stop(process)
    lines = [json.loads(line) for line in (tmp_path / "out").read_text().splitlines()]
    assert all({"time", "level", "logger", "message"} <= line.keys() for line in lines)


def test_the_kafka_image_variables_set_the_log_levels(tmp_path: Path) -> None:
    levels = {"KAFKA_LOG4J_ROOT_LOGLEVEL": "ERROR", "KAFKA_LOG4J_LOGGERS": "kafka.server=INFO"}
    with started(["--port", "0"], tmp_path, **levels) as process:
        stop(process)
    assert "kafka.raft" not in (tmp_path / "out").read_text()


def test_overrides_and_variables_take_precedence_over_defaults(tmp_path: Path) -> None:
    port, controller_port = free_ports(2)
    listeners = f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}"
    arguments = ["--env", "--override", "node.id=7"]
    with started(arguments, tmp_path, KAFKA_LISTENERS=listeners, KAFKA_NODE_ID="5"):
        assert responds("127.0.0.1", port)
        assert "node.id=7" in (tmp_path / "data/meta.properties").read_text()


def test_a_directory_in_use_is_rejected(tmp_path: Path) -> None:
    with started(["--port", "0"], tmp_path):
        error = refused(["--port", "0"], tmp_path)
    assert f"Failed to acquire lock on file .lock in {tmp_path / 'data'}." in error


def test_a_port_in_use_is_rejected(tmp_path: Path) -> None:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        port = listener.getsockname()[1]
        error = refused(["--port", str(port)], tmp_path)
    assert f"Socket server failed to bind to localhost:{port}: Address already in use." in error
    assert "change listeners (--port)" in error


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["--override", "num.partitions=abc"], "Invalid value abc for configuration num.partitions"),
        (["--override", "listeners=nowhere"], "listeners"),
        (["--override", "authorizer.class.name=x"], "authorizer.class.name can't be x"),
        (["--override", "process.roles=controller"], "must only contain KRaft controller listeners"),
        (["nothing.properties"], "Can't read the properties file nothing.properties: No such file"),
    ],
)
def test_an_invalid_argument_is_reported_in_one_line(
    tmp_path: Path, arguments: list[str], error: str
) -> None:
    assert error in refused(["--port", "0", *arguments], tmp_path)


def test_a_directory_that_cannot_be_created_is_reported_in_one_line(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    assert "Can't create the directory file/data: Not a directory." in refused(["file/data"], tmp_path)


def test_a_malformed_property_is_reported_in_one_line(tmp_path: Path) -> None:
    path = properties(tmp_path)
    path.write_text(path.read_text() + "broken=\\u12\n")
    assert "Malformed \\uxxxx encoding." in refused([str(path)], tmp_path)


def test_the_error_for_an_invalid_properties_file_names_the_file(tmp_path: Path) -> None:
    (tmp_path / "notes.txt").write_text("hello world\n")
    assert refused(["notes.txt"], tmp_path).startswith(
        "ottla start: notes.txt: Missing required configuration"
    )


def test_directories_from_a_properties_file_are_not_formatted_automatically(tmp_path: Path) -> None:
    path = properties(tmp_path)
    error = refused([str(path)], tmp_path)
    assert "meta.properties" in error
    assert f"Format log.dirs={tmp_path / 'logs'} " in error
    assert not (tmp_path / "logs").exists()
    command = shlex.split(error[error.index("storage format") :])
    assert run(command) == 0, "the suggested command formats the directory"
    assert (tmp_path / "logs/meta.properties").exists()


def test_ignored_settings_are_logged_once(tmp_path: Path) -> None:
    arguments = ["--port", "0", "--override", "num.io.threads=3", "--override", "made.up=1"]
    with started(arguments, tmp_path):
        output = (tmp_path / "out").read_text()
    assert output.count("Ignored num.io.threads: Ottla uses one event loop instead of thread pools") == 1
    assert output.count(f"Ignored made.up: Kafka {KAFKA_SERIES} has no such configuration") == 1


def test_an_interrupted_log_recovery_is_not_a_clean_shutdown(tmp_path: Path) -> None:
    with started(["--port", "0"], tmp_path) as process:
        assert stop(process, signal.SIGKILL) == -signal.SIGKILL
    with started(["--port", "0"], tmp_path, until="Becoming the active controller") as process:
        assert stop(process) == 0
    was_loaded = "The broker has been unfenced" in (tmp_path / "out").read_text()
    assert (tmp_path / "data/.kafka_cleanshutdown").exists() == was_loaded


@pytest.mark.parametrize("listener", ["PLAINTEXT", "CONTROLLER"])
def test_a_port_conflict_between_metrics_and_a_listener_is_reported(listener: str, tmp_path: Path) -> None:
    ports = dict(zip(("PLAINTEXT", "CONTROLLER"), free_ports(2), strict=True))
    settings = [*both_listeners(*ports.values()), f"ottla.metrics.listener=127.0.0.1:{ports[listener]}"]
    error = refused([f"--override={setting}" for setting in settings], tmp_path)
    assert f"ottla.metrics.listener and the listener {listener} both use port {ports[listener]}." in error
    assert "log.dirs" not in error


@pytest.mark.parametrize(
    "options",
    [
        "--port 23410 --console-port 23410",
        "--port 23410 --nodes 3 --console-port 23412",
        "--port 0 --registry-port 23411 --console-port 23411",
    ],
)
def test_two_options_cannot_share_a_port(options: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["start", "--temporary", *options.split()]) == 2
    assert f"--console-port both need port {options.split()[-1]}" in capsys.readouterr().err


def test_the_console_can_use_the_port_after_the_client_port(tmp_path: Path) -> None:
    port, console_port = choose_ports(0)
    with started(["--port", str(port), "--console-port", str(console_port)], tmp_path) as process:
        wait_until(lambda: not is_free(console_port))
        assert Visitor(f"http://localhost:{console_port}").get("/health").status == 200
        assert stop(process) == 0
