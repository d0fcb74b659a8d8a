"""Tests that only a refused connection shows that a broker has exited. The listeners are on the simulated
network."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from ottla.net.dialer import Dialer
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.core.metadata.brokers import Endpoint
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.quorum.listener_watch import ListenerWatch
from ottla.sim.world import SimWorld
from tests.net.test_dialer import SmallestNode

_PORT = 9092
_each_protocol = pytest.mark.parametrize("protocol", SecurityProtocol, ids=lambda protocol: protocol.name)


class Watched:
    """A broker with one listener on each of several hosts, and what its watch has reported."""

    def __init__(self, world: SimWorld) -> None:
        self.network = world.network
        self.reports_ms: list[int] = []
        self.accepted: list[tuple[str, asyncio.BaseTransport]] = []
        self.is_full = False
        """Whether the broker closes each new connection."""

    def listen(self, host: str) -> None:
        broker = self

        class Connection(SmallestNode):
            def connection_made(self, transport: asyncio.BaseTransport) -> None:
                super().connection_made(transport)
                broker.accepted.append((host, transport))
                if broker.is_full:
                    transport.close()

        self.network.listen(Connection, host, _PORT)

    def exit(self, *hosts: str) -> None:
        for host in hosts:
            self.network.unlisten((host, _PORT))
        for host, transport in self.accepted:
            if host in hosts:
                transport.close()

    async def is_reported_within(self, seconds: float) -> bool:
        self.reports_ms.clear()
        await asyncio.sleep(seconds)
        return bool(self.reports_ms)


def run(
    story: Callable[[Watched], Awaitable[None]], protocol: SecurityProtocol = SecurityProtocol.SSL
) -> None:
    """Watch a broker that listens at `proxy` and `broker`. Its listener at `external` never accepts."""
    world = SimWorld(seed=1)

    async def main() -> None:
        broker = Watched(world)
        broker.listen("proxy")
        broker.listen("broker")
        endpoints = [Endpoint(host, host, _PORT, protocol) for host in ("external", "proxy", "broker")]
        world.network.power_off("external")
        watch = ListenerWatch("test", Dialer({}), Clock(world.loop.time), world.entropy, idle_max_ms=600_000)
        task = asyncio.create_task(watch.run("Broker 1", endpoints, broker.reports_ms.append))
        await asyncio.sleep(5)
        await story(broker)
        assert task.cancel()

    world.run(main())


@_each_protocol
def test_an_exit_is_reported_immediately(protocol: SecurityProtocol) -> None:
    async def story(broker: Watched) -> None:
        broker.exit("proxy", "broker")
        assert await broker.is_reported_within(0.1)

    run(story, protocol)


@_each_protocol
@pytest.mark.parametrize("host", ["proxy", "broker"])
def test_a_broker_is_alive_while_any_listener_accepts_connections(
    protocol: SecurityProtocol, host: str
) -> None:
    async def story(broker: Watched) -> None:
        broker.exit(host)
        assert not await broker.is_reported_within(60)

    run(story, protocol)


@_each_protocol
def test_a_broker_is_alive_if_one_listener_recovers_before_the_other_exits(
    protocol: SecurityProtocol,
) -> None:
    async def story(broker: Watched) -> None:
        broker.exit("proxy")
        await asyncio.sleep(1)
        broker.listen("proxy")
        broker.exit("broker")
        assert not await broker.is_reported_within(60)

    run(story, protocol)


def test_a_tls_listener_timeout_is_not_treated_as_a_refusal() -> None:
    async def story(broker: Watched) -> None:
        broker.network.power_off("broker")
        broker.exit("proxy")
        assert not await broker.is_reported_within(60)

    run(story)


def test_a_dns_failure_is_not_treated_as_a_refusal() -> None:
    async def story(broker: Watched) -> None:
        broker.network.names.stopped_host_s = 0.01
        broker.exit("proxy", "broker")
        assert not await broker.is_reported_within(60)

    run(story, SecurityProtocol.PLAINTEXT)


def test_watching_tls_listeners_does_not_need_dns_after_startup() -> None:
    async def story(broker: Watched) -> None:
        broker.network.names.lookup_s = 3600
        assert not await broker.is_reported_within(100)
        broker.exit("proxy", "broker")
        assert await broker.is_reported_within(0.1)

    run(story)


@_each_protocol
def test_an_exit_is_still_reported_after_the_address_is_gone(protocol: SecurityProtocol) -> None:
    async def story(broker: Watched) -> None:
        broker.exit("proxy", "broker")
        await asyncio.sleep(0.1)
        broker.network.power_off("proxy")
        broker.network.power_off("broker")
        assert await broker.is_reported_within(3)

    run(story, protocol)


def test_a_broker_that_closes_every_connection_is_alive_and_is_probed_once_a_second() -> None:
    async def story(broker: Watched) -> None:
        broker.is_full = True
        assert not await broker.is_reported_within(60)
        broker.accepted.clear()
        await asyncio.sleep(60)
        assert len(broker.accepted) == pytest.approx(60, abs=1)

    run(story)


def test_nothing_is_sent_to_a_tls_listener_so_its_certificate_does_not_matter() -> None:
    async def story(broker: Watched) -> None:
        written: list[bytes] = []
        broker.network.on_write = lambda _, data: written.append(data)
        broker.accepted.clear()
        await asyncio.sleep(60)
        assert (len(broker.accepted), written) == (2, [])

    run(story)
