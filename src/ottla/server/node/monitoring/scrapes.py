"""Collects all of a node's metrics.

Concurrent HTTP requests share a single scrape, so extra requests don't cause extra work.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

from ottla import __version__
from ottla.host.process_metrics import disk_traffic, process_families
from ottla.metrics.prometheus import Family, gauge, lines
from ottla.metrics.sensors import Rates
from ottla.server.core.state_machine.now import Now
from ottla.server.node.monitoring import (
    availability,
    certificates,
    disks,
    partitions,
    quorum,
    requests,
    tiering,
    topics,
    transactions,
)
from ottla.server.node.monitoring.event_loop import EventLoopMeter
from ottla.server.node.monitoring.slices import Slices
from ottla.server.node.roles.quorum_replica import QuorumReplica
from ottla.server.node.roles.resources import Resources
from ottla.server.requests.context import Services

if TYPE_CHECKING:
    from ottla.net.tls.current_context import CurrentContext

_log = logging.getLogger("ottla.server")
_REST_PER_WORK: Final = 9
"""The pause after a scrape, as a multiple of the scrape's duration.

This limits scraping to 10% of the node's time.
"""
_REST_S_MIN: Final = 0.05
_REST_S_MAX: Final = 5.0
"""The longest pause: half of Prometheus' default scrape timeout."""
_PIECE_BYTES: Final = 64 * 1024


class Scrapes:
    """Runs one scrape at a time, with a pause after each."""

    def __init__(
        self,
        resources: Resources,
        started: Now,
        *,
        tls_contexts: Mapping[str, "CurrentContext"],
        replica: Callable[[], QuorumReplica | None],
        services: Callable[[], Services | None],
        reason_not_ready: Callable[[], str | None],
    ) -> None:
        """`replica` and `services` return None until the node has built them during startup."""
        self._resources = resources
        self._tls_contexts = tls_contexts
        self._replica = replica
        self._services = services
        self._reason_not_ready = reason_not_ready

        self._clock = resources.platform.clock
        self._started = started
        self._event_loop = EventLoopMeter(self._clock, started.mono_ms / 1000)
        self._quorum_rates = Rates(started.mono_ms / 1000)

        self._lock = asyncio.Lock()
        self._next: asyncio.Task[list[bytes] | None] | None = None
        """The next scrape, which hasn't started yet, so new requests can still share it."""
        self._rests_until_s = 0.0
        resources.tasks.start_for_client(self._event_loop.measure_lag())

    async def next_body(self) -> list[bytes] | None:
        """Return the body of a scrape that starts after this call, as a list of chunks.

        Return None if the scrape fails.
        """
        if self._next is None:
            self._next = self._resources.tasks.start_for_client(self._scrape())
        return await asyncio.shield(self._next)

    async def _scrape(self) -> list[bytes] | None:
        async with self._lock:
            await asyncio.sleep(max(0.0, self._rests_until_s - self._clock.mono_s()))
            slices = Slices(self._clock)
            self._next = None

            try:
                return await _render(await self._families(slices), slices)
            except Exception:  # noqa: BLE001  # a bug should only fail this scrape, not the node
                _log.exception("Unexpected error while collecting metrics")
                return None
            finally:
                rest_s = min(_REST_S_MIN + _REST_PER_WORK * slices.used_s, _REST_S_MAX)
                self._rests_until_s = self._clock.mono_s() + rest_s

    async def _families(self, slices: Slices) -> list[Family]:
        families = await asyncio.to_thread(self._read_system)
        families += [
            *self._identity(),
            *self._event_loop.families(),
            requests.connections(self._resources.acceptor),
        ]
        families += certificates.families(self._tls_contexts)

        if (replica := self._replica()) is not None:
            families += quorum.replica_families(replica, self._quorum_rates, self._clock.mono_s())
        if (services := self._services()) is None:
            return families

        families += requests.families(services.request_metrics)
        if (controller := services.controller) is not None:
            families += await quorum.controller_families(controller, slices)

        if (broker := services.broker) is not None:
            families += await topics.families(broker.partitions, slices)
            families += await partitions.families(broker, slices)
            families += await transactions.families(broker, self._clock.now().wall_ms, slices)
            families += disks.failures(broker.directories.all())
            families += availability.families(broker, self._resources.acceptor)
            if broker.tiering is not None:
                families += await tiering.families(broker.tiering, self._clock.now().wall_ms, slices)
        return families

    def _read_system(self) -> list[Family]:
        """Read metrics from the operating system. Runs in a thread, because a failing disk may block."""
        config = self._resources.config
        paths = (*(config.log_dirs if "broker" in config.roles else ()), config.metadata_log_dir)
        families = [*process_families(), *disks.space(self._resources.platform.disk, dict.fromkeys(paths))]
        for name, total in disk_traffic().items():
            text = "Bytes that the process has moved between memory and disk."
            families.append(gauge(f"kafka_server_kafkaserver_linux_disk_{name}", text, total))
        return families

    def _identity(self) -> list[Family]:
        config = self._resources.config
        services = self._services()
        labels: dict[str, str | int] = {
            "node_id": config.node_id,
            "roles": ",".join(sorted(config.roles)),
            "cluster_id": "" if services is None else services.cluster_id,
            "version": __version__,
        }
        return [
            gauge("ottla_node_info", "Always 1. The labels describe the node.", [(labels, 1)]),
            gauge("ottla_node_ready", "1 if /ready succeeds.", self._reason_not_ready() is None),
            gauge("process_start_time_seconds", "When the node started.", self._started.wall_ms / 1000),
        ]


async def _render(families: list[Family], slices: Slices) -> list[bytes]:
    pieces = []
    piece = bytearray()
    async for batch in slices.batches(lines(families)):
        piece += "".join(batch).encode()
        if len(piece) >= _PIECE_BYTES:
            pieces.append(bytes(piece))
            piece.clear()
    return [*pieces, bytes(piece)]
