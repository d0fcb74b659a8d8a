"""Brokers for tests, which store their data in a temporary directory."""

import asyncio
import logging
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Coroutine, Iterator, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import closing, contextmanager
from importlib.util import find_spec
from tempfile import TemporaryDirectory
from typing import IO, Any

from ottla.client.core.settings import read_address
from ottla.extras import MissingExtra, check_server_is_installed
from ottla.host.entropy import SystemEntropy
from ottla.host.windows import require_unix
from ottla.ottla_command import ottla_command
from ottla.server.config.defaults import WITHOUT_FSYNC
from ottla.server.config.definitions import AUTHORIZER, BROKER, OWN_BROKER
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.server.node.configuration.support import check_node_supported
from ottla.server.node.first_start.quick_start import (
    Ports,
    choose_ports,
    format_on_first_use,
    single_node_properties,
)
from ottla.server.node.node import Node
from ottla.server.node.roles.resources import Platform
from ottla.server.node.system.ports import PortTaken
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.disk.open_files import divide_open_files
from ottla.server.runtime.loop.clock import Clock
from ottla.testing.kafka import Kafka
from ottla.testing.loop_thread import LoopThread
from ottla.testing.settings import Setting, properties

# A node imports re2 lazily, so check now that re2 is installed. Otherwise the broker would start, and then
# fail on some requests.
if find_spec("re2") is None:
    raise MissingExtra("re2", "server")

_SMALL: Mapping[str, Setting] = {
    # The first group and the first transaction each create a topic, which has 50 partitions by default.
    "offsets_topic_num_partitions": 1,
    "transaction_state_log_num_partitions": 1,
    # With `group.protocol=consumer`, partitions are only assigned in heartbeats, which default to every 5
    # seconds.
    "group_consumer_min_heartbeat_interval_ms": 100,
    "group_consumer_heartbeat_interval_ms": 100,
}
"""Settings that make tests fast."""
_KNOWN = (*BROKER.names(), *OWN_BROKER.names(), *AUTHORIZER.names())
_TIMEOUT_S: float = 60
"""How long a broker may take to start up or to shut down."""
_LOG_FILES_MAX = 64
"""How many log files an in-process broker keeps open, since `select()` fails on descriptors of 1,024 and
above."""
READY = "bootstrap.servers="
"""The prefix of the line that `ottla start` prints once clients can connect."""


@contextmanager
def broker(**config: Setting) -> Iterator[Kafka]:
    """Run a broker in a thread of this process. In setting names, write `_` instead of dots.

    Raises:
        RuntimeError: If the broker hits a fatal error. Raised on entering or leaving the `with` block.
        TimeoutError: If the broker doesn't start or stop within a minute, in which case it is killed.
    """
    with _supervised_node(config) as (supervisor, ports, loop):
        yield Kafka("localhost", ports.broker, loop, supervisor)


@contextmanager
def running_node(**config: Setting) -> Iterator[tuple[Node, Ports, LoopThread]]:
    """Run a combined node in a thread of this process, and yield the node, its ports and its thread."""
    with _supervised_node(config) as (supervisor, ports, loop):
        yield supervisor.node, ports, loop


@contextmanager
def _supervised_node(config: Mapping[str, Setting]) -> Iterator[tuple["_Supervisor", Ports, LoopThread]]:
    require_unix("The test broker")
    overrides = _properties(config)

    with TemporaryDirectory(prefix="ottla-") as directory:
        ports = choose_ports(0)
        node_settings = node_config(
            {**single_node_properties(directory, ports), **WITHOUT_FSYNC, **overrides}
        )
        check_node_supported(node_settings)

        disk = LocalDisk(_cannot_remove, divide_open_files(_LOG_FILES_MAX))
        with closing(disk), closing(LoopThread()) as loop:
            supervisor = _Supervisor(node_settings, disk, loop)
            supervisor.start()
            try:
                yield supervisor, ports, loop
            finally:
                if supervisor.is_running:  # it isn't after a failed restart
                    supervisor.stop()


@contextmanager
def broker_process(**config: Setting) -> Iterator[Kafka]:
    """Run a broker in its own process, so that it doesn't share the tests' global interpreter lock."""
    require_unix("The test broker")
    check_server_is_installed()

    overrides = [f"--override={key}={value}" for key, value in _properties(config).items()]
    command = [sys.executable, "-m", "ottla", "start", "--temporary", "--port", "0", *overrides]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}  # use the tests' import path

    loop = LoopThread()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as process:
        assert process.stdout is not None, "stdout is a pipe"
        ready: Future[str] = Future()
        reading = threading.Thread(target=_read, args=(process.stdout, ready))
        reading.start()

        try:
            if not wait([ready], _TIMEOUT_S).done:
                process.kill()
                raise TimeoutError(f"The broker did not start within {_TIMEOUT_S} s and was killed.")
            yield Kafka(*read_address("The broker's output", ready.result(), "localhost:9092"), loop)
            if process.poll() is not None:
                raise RuntimeError(f"The broker exited with code {process.returncode}.")
        finally:
            loop.close()
            process.terminate()
            try:
                process.wait(_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                process.kill()
                raise TimeoutError(f"The broker did not stop within {_TIMEOUT_S} s and was killed.") from None
            finally:
                reading.join()


def _properties(config: Mapping[str, Setting]) -> dict[str, str]:
    return properties({**_SMALL, **config}, _KNOWN)


class _Supervisor:
    """Starts and stops a node on a loop thread, and kills the node if it halts or does not respond."""

    def __init__(self, config: NodeConfig, disk: LocalDisk, loop: LoopThread) -> None:
        platform = Platform(disk, SystemEntropy(), Clock(), self._halt, divide_open_files().connections)
        self._loop = loop
        self._halted: Future[str] = Future()
        """Resolves to the reason when the node halts."""
        format_on_first_use(config, platform)
        self.node = Node(config, platform)
        self.is_running = False

    def start(self) -> None:
        self._complete("start", self.node.start)
        self.is_running = True

    def stop(self) -> None:
        self.is_running = False
        self._complete("stop", self.node.stop)

    def restart(self) -> None:
        """Replace the stopped node with a new one that has the same ports and directories."""
        self.node = Node(self.node.config, self.node.platform)
        try:
            self.start()
        except PortTaken as error:
            raise RuntimeError(
                "The broker could not restart, because another program took its port during the outage."
            ) from error

    def _complete(self, verb: str, step: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Run `step` to completion.

        If the step can't finish, kill the node and raise an error that says why.
        """
        running: Future[Any] = Future() if self._halted.done() else self._loop.submit(step())
        try:
            wait([running, self._halted], _TIMEOUT_S, FIRST_COMPLETED)
            if self._halted.done():
                raise RuntimeError(f"The broker has ended: {self._halted.result()}")
            if not running.done():
                raise TimeoutError(
                    f"The broker did not {verb} within {_TIMEOUT_S} s and was killed. Pending:\n"
                    + self._loop.describe()
                )
            running.result()
        except BaseException:
            running.cancel()
            wait([self._loop.submit(self._kill())], _TIMEOUT_S)
            raise

    def _halt(self, reason: str) -> None:
        """Kill a node that can't continue. A node in its own process would exit at this point."""
        if not self._halted.done():
            logging.getLogger("ottla.testing").critical("The broker has ended: %s", reason)
            self._halted.set_result(reason)
            self._loop.submit(self._kill())

    async def _kill(self) -> None:
        await self.node.acceptor.close()  # as the kernel would for a killed process
        self.node.kill()
        await asyncio.sleep(0.05)  # let the cancelled tasks close their connections


def _read(output: IO[str], ready: "Future[str]") -> None:
    """Watch for the ready line, and keep reading afterwards, as a full pipe would block the broker."""
    for line in output:
        if line.startswith(READY):
            ready.set_result(line.strip().removeprefix(READY))
    if not ready.done():
        ready.set_exception(
            RuntimeError(f"The broker did not start. To see why: {ottla_command('start', '--temporary')}")
        )


def _cannot_remove(path: str, error: OSError) -> None:
    """Ignore the error, because the whole temporary directory will be removed anyway."""
