"""Runs a node as a process, with its event loop, signal handlers and directory locks."""

import asyncio
import logging
import os
import signal
import socket
import sys
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from ottla.compiled import CompiledFinder
from ottla.host.entropy import SystemEntropy
from ottla.host.health_socket import serve_health_checks
from ottla.host.signals import dump_stacks_on_sigquit
from ottla.host.system_calls import raise_open_files_limit
from ottla.ottla_command import ottla_command
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import format_uuid
from ottla.server.config.tiering import has_tiered_storage
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged
from ottla.server.core.log.loading.recovery import SegmentOverflow
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.configuration.support import check_node_supported, warn_about_ignored
from ottla.server.node.node import Node
from ottla.server.node.roles.preloading import Preloader
from ottla.server.node.roles.resources import Platform
from ottla.server.node.storage.directory_locks import DirectoryLocks
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.node.system.garbage_collection import freeze_on_growth
from ottla.server.node.system.ports import PortTaken, check_ports
from ottla.server.node.system.stop_signals import on_stop_signal
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.disk.open_files import divide_open_files
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.peers.broker_lifecycle import RegistrationFailed

_log = logging.getLogger("kafka.server.KafkaServer")
_FOREVER_MS: Final = 2**62
_SILENCE_S: Final = 1.0
"""How long shutdown may take before the node logs why it is slow and accepts a second signal."""
_GIL_WAIT_S: Final = 0.0002
"""The GIL switch interval: how long the event loop waits for a busy worker thread after a system call."""


class CannotStart(Exception):
    """The node can't start. The message explains why in one sentence."""


def run_node(
    config: NodeConfig,
    *,
    prepare: Callable[[NodeConfig, Platform], None] | None = None,
    on_started: Callable[[Node], None] | None = None,
    properties_file: str = "server.properties",
) -> None:
    """Serve until SIGTERM, SIGINT or SIGHUP. Raises CannotStart, ConfigException.

    `prepare` is called after the directories are locked and before the node starts. `properties_file` is only
    used in error messages.
    """
    dump_stacks_on_sigquit()
    check_node_supported(config)
    warn_about_ignored(config)
    if CompiledFinder.wide_build is not None:
        _log.info("The request path is compiled (the wide build). To interpret it, set OTTLA_INTERPRETED=1")

    config = _with_host_name(config)
    raise_open_files_limit()
    if has_tiered_storage(config.values):
        from ottla.host.allocator import share_one_arena

        share_one_arena()

    try:
        check_ports(config.listeners)
        with DirectoryLocks((*config.log_dirs, config.metadata_log_dir)):
            platform = _local_platform(config.with_absolute_paths())
            if prepare is not None:
                prepare(config, platform)
            _run(Node(config, platform), on_started)
    except (PortTaken, StorageError, RegistrationFailed) as refusal:
        raise CannotStart(f"{refusal}{_formatting_advice(config, refusal, properties_file)}") from refusal
    except (CheckpointDamaged, SegmentOverflow, *UNREADABLE) as damage:
        raise CannotStart(f"{damage}. Restore the file, or the whole directory that contains it") from damage
    except OSError as error:
        raise CannotStart(_describe_os_error(config, error)) from error


def _run(node: Node, on_started: Callable[[Node], None] | None) -> None:
    sys.setswitchinterval(_GIL_WAIT_S)
    loop = _new_loop()
    try:
        with freeze_on_growth(lambda: _count_logs_and_partitions(node)):
            loop.run_until_complete(_serve_and_report_health(node, on_started))
    finally:
        loop.close()


def _count_logs_and_partitions(node: Node) -> int:
    """Return the number of logs plus the number of partitions, as a measure of the broker's size.

    Partitions alone are not enough: at startup, all logs are opened before the first partition is created.
    """
    broker = None if node.services is None else node.services.broker
    return 0 if broker is None else sum(map(len, broker.directories.all())) + len(broker.partitions)


async def _serve_and_report_health(node: Node, on_started: Callable[[Node], None] | None) -> None:
    async def find_problem() -> str | None:
        return node.reason_not_ready()

    async with serve_health_checks(find_problem):
        await _serve(node, on_started)


async def _serve(node: Node, on_started: Callable[[Node], None] | None) -> None:
    """Start the node, wait for a signal, then stop it. A signal can also interrupt startup."""
    loop = asyncio.get_running_loop()
    stop_requested = asyncio.Event()

    def request_stop(received: signal.Signals) -> None:
        _log.info("Terminating process due to signal %s", received.name)
        stop_requested.set()

    on_stop_signal(request_stop)
    starting = loop.create_task(_start(node))
    waiting = loop.create_task(stop_requested.wait())
    await asyncio.wait((starting, waiting), return_when=asyncio.FIRST_COMPLETED)

    if not starting.done():
        starting.cancel()
        await asyncio.gather(starting, return_exceptions=True)
    elif starting.exception() is not None:
        waiting.cancel()
        node.kill()
        starting.result()
    else:
        _log.info("[KafkaServer id=%d] started", node.config.node_id)
        if on_started is not None:
            on_started(node)
        await waiting

    await _stop(node, stop_requested)


async def _stop(node: Node, stop_requested: asyncio.Event) -> None:
    """Stop the node. If shutdown is slow, log the reason and let a second signal kill the node."""
    stop_requested.clear()
    stopping = asyncio.ensure_future(node.stop())
    await asyncio.wait((stopping,), timeout=_SILENCE_S)

    if not stopping.done():
        _log.warning(
            "Still stopping: waiting a few seconds for a controller to take over. Press Ctrl-C to stop "
            "immediately; the node will then recover its logs at the next startup."
        )
        second_signal = asyncio.ensure_future(stop_requested.wait())
        await asyncio.wait((stopping, second_signal), return_when=asyncio.FIRST_COMPLETED)
        second_signal.cancel()

    if stopping.done():
        stopping.result()
    else:
        stopping.cancel()
        node.kill()


async def _start(node: Node) -> None:
    limit_ms = node.config.values.number("server.max.startup.time.ms")
    preloader = Preloader(node.config)
    preloader.before_start()

    try:
        async with asyncio.timeout(limit_ms / 1000 if limit_ms < _FOREVER_MS else None):
            await node.start()
    except TimeoutError:
        raise StorageError(
            f"The node did not start within server.max.startup.time.ms={limit_ms}. Give it more time, or "
            "find out what is delaying it."
        ) from None

    assert node.replica is not None, "the node has started"
    preloader.use_image(node.replica.metadata.image)
    node.replica.metadata.subscribe(lambda image, _: preloader.use_image(image))


def _local_platform(config: NodeConfig) -> Platform:
    disk = LocalDisk(
        lambda path, error: _log.error("Failed to remove %s: %s", path, error),
        directories=(*config.log_dirs, f"{config.metadata_log_dir}/{METADATA_TOPIC}-0"),
    )
    return Platform(disk, SystemEntropy(), Clock(), _halt, divide_open_files().connections)


def _with_host_name(config: NodeConfig) -> NodeConfig:
    """Advertise this machine's host name for listeners that bind to all interfaces, as Kafka does."""
    if all(listener.host for listener in config.advertised):
        return config

    name = socket.getfqdn()
    advertised = (replace(listener, host=listener.host or name) for listener in config.advertised)
    return config._replace(advertised=tuple(advertised))


def _new_loop() -> asyncio.AbstractEventLoop:
    try:
        import uvloop
    except ImportError:
        return asyncio.new_event_loop()
    return uvloop.new_event_loop()


def _formatting_advice(config: NodeConfig, refusal: Exception, properties_file: str) -> str:
    """Return advice on formatting the directories, or an empty string if they are formatted."""
    if "No readable meta.properties" not in str(refusal):
        return ""

    founds_quorum = "controller" in config.roles and not config.voters
    arguments = ["--config", properties_file, "--cluster-id", format_uuid(SystemEntropy().uuid())]
    command = ottla_command("storage", "format", *arguments, *(["--standalone"] if founds_quorum else []))
    joins = "use its id" + (", and --no-initial-controllers instead of --standalone" if founds_quorum else "")
    return f" Format log.dirs={','.join(config.log_dirs)} (if the cluster exists, {joins}): {command}"


def _describe_os_error(config: NodeConfig, error: OSError) -> str:
    where = error.filename or ",".join(config.log_dirs)
    return f"{error.strerror or error}: {where}. See log.dirs (--dir)."


def _halt(reason: str) -> None:
    """Stop immediately without cleaning up."""
    _log.critical("Halting: %s", reason)
    os._exit(1)
