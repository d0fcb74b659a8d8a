"""Runs the hospital until Ctrl-C."""

import asyncio
import fcntl
import logging
import shlex
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress

import uvicorn

from hospital.calls import call
from hospital.demo.check import Check
from hospital.demo.deployment import Deployment, StartFailed
from hospital.demo.panel import panel
from ottla.client import Admin, KafkaError


async def run(hospital: Deployment) -> None:
    """Start the hospital, and run it until a signal arrives. Raises StartFailed."""
    ports = hospital.ports
    if taken := [ports[name] for name in ports if ports.is_open(name)]:
        raise StartFailed(
            f"Port {taken[0]} is taken. Does the hospital run already? --port chooses other ports."
        )
    if not hospital.nodes:
        await _check_other_cluster(hospital)

    hospital.processes.log("demo").parent.mkdir(parents=True, exist_ok=True)
    with _lock_directory(hospital):
        logging.basicConfig(filename=hospital.processes.log("demo"))
        await _run_until_signal(hospital)


async def _check_other_cluster(hospital: Deployment) -> None:
    """Check that the external cluster is reachable before tying the data directory to its address."""
    try:
        async with Admin(properties=hospital.client("admin")) as admin:
            await admin.describe_cluster()
    except (KafkaError, ValueError) as error:
        raise StartFailed(str(error)) from None


@contextmanager
def _lock_directory(hospital: Deployment) -> Iterator[None]:
    """Lock the data directory, and check that its data belongs to this cluster."""
    advice = "Choose another folder with --dir"
    with (hospital.directory / "cluster.txt").open("a+") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise StartFailed(f"Another hospital runs in {hospital.directory}. {advice}.") from None

        file.seek(0)
        if not (before := file.read()):
            print(hospital.cluster_option, end="", file=file, flush=True)
        elif before != hospital.cluster_option:
            raise StartFailed(
                f"{hospital.directory} has data of a start with {before}. {advice}, or delete it."
            )
        yield


async def _run_until_signal(hospital: Deployment) -> None:
    ports = hospital.ports
    task = asyncio.current_task()
    started_s = time.monotonic()
    assert task is not None
    _on_signals(task.cancel)

    try:
        await hospital.start(report=lambda part: print(f"Starting {part} …", flush=True))
        await hospital.wait_for("board", lambda: _shows_a_pulse(ports.url("board")))
        await _serve(hospital, f"The hospital is ready, after {time.monotonic() - started_s:.0f} s.")
    except asyncio.CancelledError:
        with suppress(OSError):  # the terminal may have been closed
            print("\nStopping …", flush=True)
    finally:
        _on_signals(lambda: None)  # ignore further signals, since every shutdown step has a timeout
        await hospital.stop()


def _on_signals(handler: Callable[[], object]) -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:  # respect nohup
            asyncio.get_running_loop().add_signal_handler(number, handler)


async def _serve(hospital: Deployment, greeting: str) -> None:
    ports = hospital.ports
    faults = dict[str, asyncio.Task[None]]()
    check = Check(hospital.client("admin"), *map(ports.url, ("registry", "admissions", "board")))
    server = uvicorn.Server(
        uvicorn.Config(panel(hospital, check, faults), port=ports["panel"], log_config=None, lifespan="off")
    )
    server.capture_signals = nullcontext  # type: ignore[method-assign,assignment]  # we handle signals
    serving = asyncio.gather(server.serve(), check.run())

    try:
        await hospital.wait_for("demo", lambda: asyncio.to_thread(ports.is_open, "panel"))
        print(f"\n{greeting}\n  ward board  {ports.url('board')}\n  console     {ports.url('console')}")
        if hospital.security:
            print(f"  login       user admin, password {hospital.security.password('admin')}")
        print(f"  commands    export OTTLA_COMMAND_CONFIG={shlex.quote(str(hospital.client_file))}")
        print(f"  data, logs  {hospital.directory}\n  stop        Ctrl-C", flush=True)
        await serving
    finally:
        serving.cancel()
        for fault in faults.values():
            fault.cancel()


async def _shows_a_pulse(board_url: str) -> bool:
    """Return whether the board shows a recent pulse, which proves that nearly every program is working."""
    with suppress(OSError):
        state = await call("GET", f"{board_url}/state")
        return any(
            state["now_ms"] - pulse["at_ms"] < 5_000 for bed in state["beds"] for pulse in bed["pulses"]
        )
    return False
