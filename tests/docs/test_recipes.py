"""Tests for the recipes in docs/clients/, with real servers."""

import os
import signal
import socket
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from textwrap import indent
from urllib.request import Request, urlopen

import pytest

from ottla.client.blocking import Admin
from ottla.testing import Kafka, broker
from tests.docs.page import blocks
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

RECIPES = {
    block.text.partition("\n")[0].removeprefix("# "): block.text
    for block in blocks(ROOT / "docs/clients/recipes.md")
    if block.language == "python"
}
GEVENT, UWSGI, CELERY = (
    block.text for block in blocks(ROOT / "docs/clients/recipes.md") if block.language == "shell"
)
RETRIES, TRANSACTIONS = (
    block.text for block in blocks(ROOT / "docs/clients/error-handling.md") if block.language == "python"
)
SUPERVISOR, BATCHES, BATCH_LOOP, STORED_OFFSETS = (
    block.text for block in blocks(ROOT / "docs/clients/services.md")
)
AROUND_RETRIES = """
import asyncio, sys
from ottla.client import Consumer

class LaboratoryClosed(Exception): ...
class UnknownPatient(Exception): ...
errors = [LaboratoryClosed]
consumer = Consumer("admissions", bootstrap_servers=sys.argv[1], group_id="a", auto_offset_reset="earliest")

async def admit(record):
    if errors:
        raise errors.pop()
    print(record.value)
    consumer.stop()

async def main():
    async with consumer:
        {}
asyncio.run(main())
"""
AROUND_TRANSACTIONS = """
import asyncio, sys
import httpx2 as httpx
from ottla.client import Consumer, Producer

class UnknownTariff(Exception): ...
responses = [httpx.Response(200, json=7), httpx.Response(500, html="<html>"), httpx.Response(404)]
http = httpx.AsyncClient(base_url="http://ward", transport=httpx.MockTransport(lambda _: responses.pop()))
consumer = Consumer("admissions", bootstrap_servers=sys.argv[1], group_id="b")
producer = Producer(bootstrap_servers=sys.argv[1], transactional_id="b")

def price(value, days):
    print(days)
    consumer.stop()
    return value

async def main():
    async with consumer, producer:
{}
asyncio.run(main())
"""
AROUND_BATCHES = """
import asyncio, sys
from ottla.client import Consumer

consumer = Consumer("pulses", bootstrap_servers=sys.argv[1], group_id="a")

class database:
    async def insert(values):
        print(values)
        consumer.stop()

async def main():
    async with consumer:
{}
asyncio.run(main())
"""
BEFORE_SUPERVISOR = """
import asyncio, pathlib, sys
from ottla.client import Consumer, ShareConsumer, Supervisor

SERVERS = sys.argv[1]
admit = examine = lambda record: pathlib.Path(record.topic).touch()
"""
TWO_TEST_CLIENTS = """
from fastapi.testclient import TestClient
from ward import app

for pulse in (70, 71):
    with TestClient(app) as client:
        assert client.put(f"/pulses/ana?pulse={pulse}").is_success
        while client.get("/pulses/ana").json() != pulse:
            assert client.get("/health").is_success
"""
TERMINATED_CHILD = """
import asyncio, multiprocessing, sys
from ottla.client import Consumer

async def main():
    context = multiprocessing.get_context(sys.argv[1])
    ours, theirs = context.Pipe()
    child = context.Process(target=exec, args=("pipe.send('started'); pipe.recv()", {"pipe": theirs}))
    with Consumer("scans").stop_on_signals():
        child.start()
        ours.recv()
        child.terminate()
        ours.send("exit")
        child.join()
    print(child.exitcode)

asyncio.run(main())
"""
NOTEBOOK = """
import sys
from jupyter_client.manager import run_kernel

with run_kernel() as kernel:
    for cell in sys.argv[1:]:
        assert kernel.execute_interactive(cell)["content"]["status"] == "ok"
"""


@pytest.fixture
def kafka(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Kafka]:
    for name, program in RECIPES.items():
        (tmp_path / name).write_text(program)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "src"))
    monkeypatch.setenv("HOME", str(tmp_path))  # Jupyter and gunicorn write files there
    with broker() as cluster:
        monkeypatch.setenv("KAFKA_BOOTSTRAP_SERVERS", cluster.bootstrap)
        yield cluster


def output_of(program: str, *arguments: str) -> str:
    command = [sys.executable, "-c", program, *arguments]
    completed = subprocess.run(command, capture_output=True, text=True, timeout=100)
    assert completed.returncode == 0, completed.stderr
    return completed.stdout


@contextmanager
def running(command: str, *descriptors: int) -> Iterator[None]:
    """Run a program of this Python environment, and stop it with SIGTERM."""
    name, *arguments = command.split()
    words = [str(Path(sys.executable).with_name(name)), *arguments]
    with subprocess.Popen(words, pass_fds=descriptors, start_new_session=True) as server:
        try:
            yield
            server.terminate()
            assert server.wait(timeout=60) in (os.EX_OK, -signal.SIGTERM)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(server.pid, signal.SIGKILL)


@contextmanager
def serving(command: str) -> Iterator[str]:
    """Run a web server on the socket `{}`, and yield its address."""
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        running(command.format(listener.fileno()), listener.fileno()),
    ):
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"


def call(method: str, url: str) -> bytes:
    with urlopen(Request(url, method=method), timeout=60) as response:
        return bytes(response.read())


def test_fastapi_serves_records_and_stops_on_sigterm(kafka: Kafka) -> None:
    with serving("uvicorn --fd {} ward:app") as url:
        call("PUT", f"{url}/pulses/ana?pulse=72")
        wait_until(lambda: call("GET", f"{url}/pulses/ana"), equals=b"72")


def test_the_fastapi_test_client_can_be_used_twice(kafka: Kafka) -> None:
    output_of(TWO_TEST_CLIENTS)


@pytest.mark.parametrize(
    "command",
    [
        pytest.param("gunicorn --bind fd://{} --preload --workers 2 --threads 4 reception:app", id="threads"),
        pytest.param(GEVENT + "--bind fd://{}", id="gevent", marks=pytest.mark.slow),
        pytest.param("py" + UWSGI.replace("localhost:8000", "fd://{}"), id="uwsgi", marks=pytest.mark.slow),
    ],
)
def test_web_workers_write_their_records_before_they_stop(
    command: str, kafka: Kafka, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KAFKA_LINGER_MS", "100000")
    with serving(command) as url:
        for number in range(20):
            call("POST", f"{url}/admissions/{number}")
    assert len(kafka.read("admissions")) == 20


def test_clients_stay_open_between_notebook_cells(kafka: Kafka) -> None:
    cells = [
        "from ottla.client import Producer, blocking, environment_properties",
        "producer = Producer(properties=environment_properties())\nawait producer.start()",
        "await producer.send('notes', 'first')\nawait producer.close()",
        "with blocking.Consumer('notes', properties=environment_properties()) as consumer:\n"
        "    print(next(consumer).value)",
    ]
    assert "b'first'" in output_of(NOTEBOOK, *cells)


@pytest.mark.slow
def test_celery_does_not_lose_records_when_it_replaces_workers(
    kafka: Kafka, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CELERY_BROKER_URL", "sqla+sqlite:///celery.db")
    output_of("from reports import write_report\nfor name in 'abcdef': write_report.delay(name)")
    with running(CELERY + "--max-tasks-per-child 2"):
        assert len({record.key for record in kafka.read("reports", 6, timeout_ms=60_000)}) == 6


def test_each_request_gets_its_own_reply(kafka: Kafka) -> None:
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        for topic in ("bed-requests", "bed-replies"):
            admin.create_topic(topic, 3)
    kafka.produce("bed-requests", b"a request without an id")
    with running("python bed_server.py"):
        assert output_of(RECIPES["bed_client.py"]) == "[b'A1', b'B2']\n"


def test_a_record_is_handled_after_an_outage(kafka: Kafka) -> None:
    kafka.produce("admissions", b"ana")
    assert output_of(AROUND_RETRIES.format(RETRIES), kafka.bootstrap) == "b'ana'\n"


def test_a_bill_waits_for_its_admission_and_survives_an_error_page(kafka: Kafka) -> None:
    kafka.produce("admissions", b"ana")
    assert output_of(AROUND_TRANSACTIONS.format(indent(TRANSACTIONS, " " * 8)), kafka.bootstrap) == "7\n"


def test_a_batch_reaches_the_database_in_one_call(kafka: Kafka) -> None:
    for pulse in (b"70", b"71"):
        kafka.produce("pulses", pulse, key=b"ana")
    program = AROUND_BATCHES.format(indent(BATCHES, " " * 8))
    assert output_of(program, kafka.bootstrap) == "[b'70', b'71']\n"


def test_a_handler_that_loops_over_a_batch_inserts_each_record_in_order(kafka: Kafka) -> None:
    for pulse in (b"70", b"71"):
        kafka.produce("pulses", pulse, key=b"ana")
    program = AROUND_BATCHES.format(indent(BATCH_LOOP, " " * 8))
    assert output_of(program, kafka.bootstrap) == "b'70'\nb'71'\n"


def test_stored_offsets_write_each_record_once_across_a_restart(kafka: Kafka) -> None:
    Path("store.py").write_text(STORED_OFFSETS.replace("localhost:9092", kafka.bootstrap))
    with closing(sqlite3.connect("ward.db")) as database:
        database.execute("CREATE TABLE pulses (patient, pulse)")
        rows = []
        for pulse in (b"70", b"71"):
            kafka.produce("pulses", pulse, key=b"ana")
            rows.append((b"ana", pulse))
            with running("python store.py"):
                wait_until(lambda: database.execute("SELECT * FROM pulses").fetchall(), equals=rows)


def test_a_supervisor_runs_both_consumers_until_sigterm(kafka: Kafka) -> None:
    def send_and_check() -> bool:
        """Send again each time, because both groups start at the end of their topics."""
        for topic in ("admissions", "scans"):
            kafka.produce(topic, b"ana")
        return Path("admissions").exists() and Path("scans").exists()

    Path("service.py").write_text(BEFORE_SUPERVISOR + SUPERVISOR)
    with running(f"python service.py {kafka.bootstrap}"):
        wait_until(send_and_check, interval_s=0.2)


def test_several_web_workers_query_a_separate_streams_application(kafka: Kafka) -> None:
    [port] = free_ports(1)
    Path("census.py").write_text(RECIPES["census.py"].replace("8080", str(port)))
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.create_topic("admissions", 2)
    for ward in "abcdef":
        kafka.produce("admissions", b"ana", key=ward.encode())
    with running("python census.py run"), serving("uvicorn --fd {} --workers 2 census_api:api") as url:
        wait_until(lambda: {call("GET", f"{url}/admissions/{ward}") for ward in "abcdef"}, equals={b"1"})


@pytest.mark.parametrize(("method", "exit_code"), [("fork", 0), ("spawn", -signal.SIGTERM)])
def test_only_a_forked_child_ignores_terminate_under_stop_on_signals(method: str, exit_code: int) -> None:
    assert int(output_of(TERMINATED_CHILD, method)) == exit_code
