"""Brokers for tests. They store their data in a temporary directory."""

import asyncio
import logging
import os
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from concurrent.futures import Future
from contextlib import closing, contextmanager
from tempfile import TemporaryDirectory
from typing import IO

from ottla.net.system_entropy import SystemEntropy
from ottla.ottla_command import ottla_command
from ottla.server.config.definitions import AUTHORIZER, BROKER, OWN_BROKER
from ottla.server.node.config import NodeConfig, node_config
from ottla.server.node.config_support import check_node_supported
from ottla.server.node.node import Node, Platform
from ottla.server.node.quick_start import Ports, alone_properties, choose_ports, format_on_first_use
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock
from ottla.testing.kafka import Kafka
from ottla.testing.loop_thread import LoopThread
from ottla.testing.settings import Setting, properties

_SMALL: Mapping[str, Setting] = {
    # The first group and the first transaction create topics, with 50 partitions each by default.
    "offsets_topic_num_partitions": 1,
    "transaction_state_log_num_partitions": 1,
    # Consumers with `group.protocol=consumer` get partitions only by heartbeats, every 5 seconds by default.
    "group_consumer_min_heartbeat_interval_ms": 100,
    "group_consumer_heartbeat_interval_ms": 100,
}
"""Settings that make tests fast."""
_KNOWN = (*BROKER.names(), *OWN_BROKER.names(), *AUTHORIZER.names())
READY = "bootstrap.servers="
"""Prefix of the line that `ottla start` prints when clients can connect."""


@contextmanager
def broker(**config: Setting) -> Iterator[Kafka]:
    """Run a broker in a thread of this process. Configuration keys have `_` instead of dots."""
    with running_node(**config) as (_, ports, loop):
        yield Kafka("localhost", ports.broker, loop)


@contextmanager
def running_node(**config: Setting) -> Iterator[tuple[Node, Ports, LoopThread]]:
    """Run a combined node in a thread of this process. Yields the node, its ports and its thread."""
    overrides = _properties(config)
    with TemporaryDirectory(prefix="ottla-") as directory:
        ports = choose_ports(0)
        node_settings = node_config(alone_properties(directory, ports) | overrides)
        check_node_supported(node_settings)
        disk = LocalDisk(_cannot_remove)
        platform = Platform(disk, SystemEntropy(), Clock(), _halted)
        format_on_first_use(node_settings, platform)
        with closing(disk), closing(LoopThread()) as loop:
            node = loop.run(_start(node_settings, platform))
            try:
                yield node, ports, loop
            finally:
                loop.run(_stop(node))


@contextmanager
def broker_process(**config: Setting) -> Iterator[Kafka]:
    """Run a broker in its own process, which does not share the tests' global interpreter lock."""
    overrides = [f"--override={key}={value}" for key, value in _properties(config).items()]
    command = [sys.executable, "-m", "ottla", "start", "--temporary", "--port", "0", *overrides]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}  # imports what the tests import
    loop = LoopThread()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as process:
        assert process.stdout is not None, "asked for"
        ready: Future[str] = Future()
        reading = threading.Thread(target=_read, args=(process.stdout, ready))
        reading.start()
        try:
            host, _, port = ready.result().rpartition(":")
            yield Kafka(host, int(port), loop)
        finally:
            process.terminate()
            reading.join()
            loop.close()


def _properties(config: Mapping[str, Setting]) -> dict[str, str]:
    return properties({**_SMALL, **config}, _KNOWN)


async def _start(config: NodeConfig, platform: Platform) -> Node:
    node = Node(config, platform)
    try:
        await node.start()
    except BaseException:
        node.kill()
        raise
    return node


async def _stop(node: Node) -> None:
    # asyncio leaks the socket of a client if the server closes right after it has accepted that client.
    node.acceptor.stop_accepting_clients()
    await asyncio.sleep(0)
    await node.stop()


def _read(output: IO[str], ready: "Future[str]") -> None:
    """Read all output: a full pipe would block the broker."""
    for line in output:
        if line.startswith(READY):
            ready.set_result(line.strip().removeprefix(READY))
    if not ready.done():
        ready.set_exception(
            RuntimeError(f"The broker did not start. To see why: {ottla_command('start', '--temporary')}")
        )


def _halted(reason: str) -> None:
    """Called when the node cannot continue. In its own process the node would exit here."""
    logging.getLogger("ottla.testing").critical("The broker has ended: %s", reason)


def _cannot_remove(path: str, error: OSError) -> None:
    """Ignore the error: the temporary directory is removed as a whole."""
