"""Runs each node of a local cluster in its own process."""

import asyncio
import signal
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from ottla.host.signals import dump_stacks_on_sigquit
from ottla.host.standard_output import write_or_drop
from ottla.net.channel import Channel, Disconnected
from ottla.ottla_command import ottla_command
from ottla.server.node.configuration.node_config import node_config
from ottla.server.node.first_start.quick_start import format_metrics_urls
from ottla.server.node.local_cluster.configuration import LocalNode, local_nodes, prepare
from ottla.server.node.system.stop_signals import on_stop_signal

_RETRY_S = 0.05
_STOP_TIMEOUT_S = 30.0
"""How long a node has to shut down before it is killed."""
OnReady = Callable[[list[str]], str]
"""A callback that receives the brokers' addresses and returns extra lines to print."""


def run_cluster(
    directory: str,
    count: int,
    port: int,
    overrides: Sequence[str],
    log_format: str,
    on_ready: OnReady,
    *,
    metrics_port: int,
) -> None:
    """Run the nodes until a signal stops them or the last node exits.

    Raises ConfigException, StorageError, OSError.
    """
    dump_stacks_on_sigquit()
    nodes = local_nodes(Path(directory), count, port, overrides, metrics_port=metrics_port)
    prepare(nodes)
    asyncio.run(_run(nodes, log_format, on_ready))


async def _run(nodes: Sequence[LocalNode], log_format: str, on_ready: OnReady) -> None:
    stop_requested = asyncio.Event()
    kill_requested = asyncio.Event()
    on_stop_signal(lambda _: (kill_requested if stop_requested.is_set() else stop_requested).set())

    processes = [await _start(node, log_format) for node in nodes]
    watching = [
        asyncio.create_task(_watch(node, process, stop_requested))
        for node, process in zip(nodes, processes, strict=True)
    ]
    greeting = asyncio.create_task(_print_address(nodes, on_ready))
    await asyncio.wait(
        (asyncio.create_task(stop_requested.wait()), asyncio.gather(*watching)),
        return_when=asyncio.FIRST_COMPLETED,
    )

    stop_requested.set()
    greeting.cancel()
    _print_line("Stopping …")

    hurry = asyncio.create_task(kill_requested.wait())
    for node, process, watcher in zip(nodes, processes, watching, strict=True):
        # Stop the nodes one at a time. Otherwise, each node would time out while waiting for another node to
        # take over.
        await _stop(node, process, watcher, hurry)
    hurry.cancel()


async def _stop(
    node: LocalNode,
    process: asyncio.subprocess.Process,
    watcher: asyncio.Task[None],
    hurry: asyncio.Task[bool],
) -> None:
    """Stop a node, and kill it if it takes too long or a second signal arrives (`hurry`)."""
    if process.returncode is None:
        process.terminate()
        await asyncio.wait((watcher, hurry), timeout=_STOP_TIMEOUT_S, return_when=asyncio.FIRST_COMPLETED)

    if process.returncode is None:
        _print_line(f"Killing node {node.node_id}; it will recover its logs at startup: see {node.log}")
        process.kill()
    await watcher


async def _start(node: LocalNode, log_format: str) -> asyncio.subprocess.Process:
    """Start a node in its own session, so that Ctrl-C does not reach it directly."""
    command = (sys.executable, "-m", "ottla", "start", str(node.properties), "--log-format", log_format)
    with node.log.open("ab") as log:
        process = await asyncio.create_subprocess_exec(
            *command, stdout=log, stderr=log, start_new_session=True
        )
    node.pid.write_text(f"{process.pid}\n")
    return process


async def _watch(node: LocalNode, process: asyncio.subprocess.Process, stop_requested: asyncio.Event) -> None:
    """Print a message if the node exits unexpectedly."""
    code = await process.wait()
    node.pid.unlink(missing_ok=True)
    if not stop_requested.is_set():
        how = f"was killed by {signal.Signals(-code).name}" if code < 0 else f"exited with code {code}"
        command = ottla_command("start", str(node.properties))
        _print_line(f"Node {node.node_id} {how}: see {node.log}. Start it again: {command}")


async def _print_address(nodes: Sequence[LocalNode], on_ready: OnReady) -> None:
    """Wait until every node accepts clients, then print their addresses."""
    for node in nodes:
        await _wait_until_serving(node.port)
    served = ",".join(f"localhost:{node.port}" for node in nodes)
    services = on_ready(served.split(",")) + format_metrics_urls(node_config(node.settings) for node in nodes)
    _print_line(f"{len(nodes)} nodes are ready: Kafka clients connect to {served}")
    _print_line(f"{services}  data     {nodes[0].directory.parent}\n  stop     Ctrl-C")


async def _wait_until_serving(port: int) -> None:
    while True:
        channel = Channel("localhost", port, "start")
        try:
            await channel.open()
        except Disconnected:
            await asyncio.sleep(_RETRY_S)
        else:
            channel.close()
            return


def _print_line(text: str) -> None:
    """Print a line.

    Errors from a closed terminal or pipe are ignored, so that the nodes can still be stopped.
    """
    write_or_drop(f"{text}\n")
