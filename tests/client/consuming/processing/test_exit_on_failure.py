"""Tests for which processes `Supervisor(exit_on_failure=True)` ends when a consumer fails, and how."""

import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.support.paths import ROOT

pytestmark = pytest.mark.integration

_SERVICE = """
import asyncio, contextlib, logging.handlers, os, signal, sys, threading
from ottla.client import Consumer, Supervisor

consumer = Consumer("pulses", bootstrap_servers=os.environ["SERVERS"])
supervisor = Supervisor(exit_on_failure=True)
failed = threading.Event()

async def fail():
    # This handler only writes its records when it is flushed.
    buffer = logging.handlers.MemoryHandler(1000, logging.CRITICAL, logging.StreamHandler())
    logging.getLogger("ottla").addHandler(buffer)
    failed.set()
    raise ZeroDivisionError

@contextlib.asynccontextmanager
async def lifespan(app=None):
    supervisor.add(consumer, fail)
    async with supervisor:
        yield

async def until_failure():
    async with lifespan():
        await asyncio.to_thread(failed.wait)

def work():
    async def forever():
        async with lifespan():
            await asyncio.Event().wait()

    asyncio.run(forever())

def web_app():
    from fastapi import FastAPI
    return FastAPI(lifespan=lifespan)

def serve():
    import uvicorn
    uvicorn.run(web_app(), host="127.0.0.1", port=0)

def in_thread(function):
    thread = threading.Thread(target=function, daemon=True)
    thread.start()
    thread.join()
"""
_SYNC_TEST = """
def test_it():
    asyncio.run(until_failure())
"""
_ASYNC_TEST = """
@pytest.mark.anyio
@pytest.mark.parametrize("anyio_backend", ["asyncio"])
async def test_it(anyio_backend):
    await until_failure()
"""
_TEST_CLIENT = """
from fastapi.testclient import TestClient

def test_it():
    with TestClient(web_app()):
        failed.wait()
"""
_PARENT_TEST = """
import multiprocessing

def test_it():
    child = multiprocessing.get_context("{}").Process(target=work, daemon=True)
    child.start()
    child.join()
    assert child.exitcode == 1
"""
_OWN_HANDLER = "signal.signal(signal.SIGTERM, lambda *_: sys.exit(7)); "
_PYTEST = ("-m", "pytest", "-q", "-p", "ottla.testing.plugin", "-p", "anyio.pytest_plugin")
_PROCESS_1 = ("unshare", "--map-root-user", "--pid", "--kill-child")
_LOGGED = "Stopping all consumers because one of them failed: ZeroDivisionError"
_REPORTED = "FAILED host.py::test_it"
_needs_unshare = pytest.mark.needs("unshare")


@pytest.fixture(autouse=True)
def _service(ottla_servers: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "service.py").write_text(_SERVICE)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SERVERS", ottla_servers)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "src"))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")


def run_host(source: str, command: Sequence[str]) -> tuple[int, str]:
    """Run `source` with the service's names, and return the exit code and the output."""
    Path("host.py").write_text(f"from service import *\n{source}")
    done = subprocess.run([*command, "host.py"], capture_output=True, text=True, timeout=120)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("source", "wrapper", "exit_code"),
    [
        pytest.param("work()", (), 1, id="worker"),
        pytest.param("signal.signal(signal.SIGTERM, signal.SIG_IGN); work()", (), 1, id="ignored-signal"),
        pytest.param(_OWN_HANDLER + "work()", (), 7, id="own-handler"),
        pytest.param(_OWN_HANDLER + "in_thread(work)", (), 7, id="own-handler-in-a-blocked-main-thread"),
        pytest.param("in_thread(serve)", (), 1, id="uvicorn-in-another-thread"),
        pytest.param("assert os.getpid() == 1; work()", _PROCESS_1, 1, id="process-1", marks=_needs_unshare),
    ],
)
def test_a_failed_consumer_is_logged_and_ends_its_process(
    source: str, wrapper: Sequence[str], exit_code: int
) -> None:
    code, output = run_host(source, [*wrapper, sys.executable])
    assert code == exit_code, output
    assert _LOGGED in output


def test_a_failed_consumer_shuts_uvicorn_down_gracefully_in_the_main_thread() -> None:
    code, output = run_host("serve()", [sys.executable])
    assert code == -signal.SIGTERM, output
    assert "Waiting for application shutdown" in output


@pytest.mark.parametrize(
    "source", [_SYNC_TEST, _ASYNC_TEST, _TEST_CLIENT], ids=["sync", "async", "test-client"]
)
def test_pytest_survives_a_failed_consumer_and_reports_its_error(source: str) -> None:
    code, output = run_host(f"import pytest\n{source}", [sys.executable, *_PYTEST])
    assert code == pytest.ExitCode.TESTS_FAILED, output
    assert _REPORTED in output
    assert "E       ZeroDivisionError" in output


@pytest.mark.parametrize("start_method", ["fork", "spawn"])
def test_a_failed_consumer_ends_the_child_process_of_a_test(start_method: str) -> None:
    code, output = run_host(_PARENT_TEST.format(start_method), [sys.executable, *_PYTEST])
    assert code == pytest.ExitCode.OK, output
