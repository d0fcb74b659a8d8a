"""Tests for what a client may do before authentication and during reauthentication."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import closing
from types import MappingProxyType
from typing import Any

import pytest

from ottla.config.config_exception import ConfigException
from ottla.net.channel import Channel, Disconnected
from ottla.protocol.wire.messages.fetch_request import ForgottenTopic
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from ottla.sim.history import History
from ottla.sim.loop import SimLoop
from ottla.sim.world import SimWorld
from tests.server.requests.node_in_process import Client, a_fetch_request, a_frame, a_produce_request
from tests.sim.scenarios.single_node import CONTROLLER_PORT, HOST, PORT, single_node
from tests.sim.scenarios.workloads.topic_setup import create_topic

LOGIN_PORT = 9094
LISTENERS = f"PLAINTEXT://{HOST}:{PORT},LOGIN://{HOST}:{LOGIN_PORT}"
SETTINGS = {
    "listeners": f"{LISTENERS},CONTROLLER://{HOST}:{CONTROLLER_PORT}",
    "advertised.listeners": LISTENERS,
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.login.plain.sasl.jaas.config": (
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_ana="secret";'
    ),
    "connections.max.reauth.ms": "60000",
}

NO_CHANGES: Mapping[str, str] = MappingProxyType({})


def run(story: Callable[[Channel], Awaitable[None]], overrides: Mapping[str, str] = NO_CHANGES) -> None:
    """Run `story` in virtual time, with a connection to a listener that requires a login."""
    world = SimWorld(1)
    machine = single_node(world, {**SETTINGS, **overrides})

    async def life() -> None:
        await machine.start()
        channel = Channel(HOST, LOGIN_PORT, "client")
        await channel.open()
        await story(channel)
        await machine.stop()

    world.run(life())


def test_a_client_may_take_minutes_to_authenticate() -> None:
    """Java's consumer continues its login only while the application polls."""

    async def story(channel: Channel) -> None:
        await asyncio.sleep(100)
        await channel.request(SaslHandshakeRequest(mechanism="PLAIN"))
        await asyncio.sleep(100)
        response = await channel.request(SaslAuthenticateRequest(auth_bytes=b"\0ana\0secret"))
        assert not response.error_code

    run(story)


def test_an_unauthenticated_client_is_disconnected_after_connections_max_idle_ms() -> None:
    async def story(channel: Channel) -> None:
        await asyncio.sleep(15)
        assert not channel.closed
        await asyncio.sleep(30)
        assert channel.closed

    run(story, {"connections.max.idle.ms": "20000"})


def test_the_failed_login_delay_also_applies_to_older_clients() -> None:
    """They send the messages of the mechanism without a header, and get no response."""

    async def story(channel: Channel) -> None:
        loop = asyncio.get_running_loop()
        reader, writer = await asyncio.open_connection(HOST, LOGIN_PORT)
        writer.write(a_frame("sasl_handshake", 0, SaslHandshakeRequest(mechanism="PLAIN")))
        writer.write(b"\0\0\0\x0a\0ana\0wrong")
        assert await reader.readexactly(4)
        sent_s = loop.time()
        await reader.read()
        assert loop.time() - sent_s > 0.1

    run(story)


def test_no_other_request_is_handled_during_reauthentication() -> None:
    async def story(channel: Channel) -> None:
        await create_topic("topic", 1, {}, History())
        await channel.request(SaslHandshakeRequest(mechanism="PLAIN"))
        await channel.request(SaslAuthenticateRequest(auth_bytes=b"\0ana\0secret"))
        asked = MetadataRequest(topics=[MetadataRequestTopic(name="topic")])
        topic_id = (await channel.request(asked)).topics[0].topic_id
        for _ in range(3):
            assert (await channel.request(a_fetch_request(topic_id))).responses
        await channel.request(SaslHandshakeRequest(mechanism="PLAIN"))
        with pytest.raises(Disconnected):
            await channel.request(a_fetch_request(topic_id))

    run(story)


@pytest.mark.parametrize("api", ["produce", "fetch"])
@pytest.mark.parametrize("clients", [1, 3])
def test_a_session_that_expires_while_the_broker_is_frozen_serves_no_more_requests(
    api: str, clients: int
) -> None:
    """Repeated produce requests take a fast path, and those of several clients are appended together."""

    async def story(_: Channel) -> None:
        await create_topic("topic", 1, {}, History())
        channels = [Channel(HOST, LOGIN_PORT, "client") for _ in range(clients)]
        for channel in channels:
            await channel.open()
            await channel.request(SaslHandshakeRequest(mechanism="PLAIN"))
            await channel.request(SaslAuthenticateRequest(auth_bytes=b"\0ana\0secret"))
        (topic,) = (
            await channels[0].request(MetadataRequest(topics=[MetadataRequestTopic(name="topic")]))
        ).topics
        request = a_produce_request(topic.topic_id) if api == "produce" else a_fetch_request(topic.topic_id)
        await asyncio.sleep(59)
        for channel in channels * 2:
            await channel.request(request)

        loop = asyncio.get_running_loop()
        assert isinstance(loop, SimLoop)
        loop.freeze(HOST)
        await asyncio.sleep(1.5)
        loop.call_later(0.1, loop.thaw, HOST)
        results = await asyncio.gather(
            *(channel.request(request) for channel in channels), return_exceptions=True
        )
        assert all(isinstance(result, Disconnected) for result in results)

    run(story)


def large_and_repeat(api: str, topic_id: bytes) -> tuple[bytes, bytes]:
    """Return a request that a worker thread must decode, and one that a fast path would take for a repeat."""
    if api == "fetch":
        request = a_fetch_request(topic_id)
        request.forgotten_topics_data = [ForgottenTopic()] * 1_001
        return a_frame(api, 13, request), a_frame(api, 13, request)
    usual = a_frame(api, 13, a_produce_request(topic_id))
    tagged = usual[4:-1] + bytes([100]) + b"".join(bytes([tag, 0]) for tag in range(100))
    return len(tagged).to_bytes(4, "big") + tagged, usual


@pytest.mark.parametrize("api", ["produce", "fetch"])
def test_a_session_expires_even_while_a_large_request_is_in_flight(api: str) -> None:
    async def slow_thread(work: Callable[[], Any]) -> Any:
        await asyncio.sleep(61)
        return work()

    def start_slow_thread(executor: object, work: Callable[[], Any]) -> asyncio.Task[Any]:
        return asyncio.create_task(slow_thread(work))

    async def story(channel: Channel) -> None:
        await create_topic("topic", 1, {}, History())
        reader, writer = await asyncio.open_connection(HOST, LOGIN_PORT)
        client = Client(reader, writer)
        await client.ask("sasl_handshake", 1, SaslHandshakeRequest(mechanism="PLAIN"))
        await client.ask("sasl_authenticate", 2, SaslAuthenticateRequest(auth_bytes=b"\0ana\0secret"))
        (topic,) = (await client.ask("metadata", 12, MetadataRequest(topics=None))).topics
        large, repeat = large_and_repeat(api, topic.topic_id)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(asyncio.get_running_loop(), "run_in_executor", start_slow_thread)
            await client.exchange(large)
        with closing(writer), pytest.raises(asyncio.IncompleteReadError):
            await client.exchange(repeat)

    run(story)


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("sasl.enabled.mechanisms", "", "so clients can't authenticate on listener LOGIN"),
        ("sasl.enabled.mechanisms", "OAUTHBEARER", "accepts no unsigned tokens"),
        ("plain.connections.max.reauth.ms", "an hour", "Not a number of type LONG"),
    ],
)
def test_a_node_does_not_start_with_invalid_listener_authentication_settings(
    name: str, value: str, reason: str
) -> None:
    world = SimWorld(1)
    machine = single_node(world, {**SETTINGS, f"listener.name.login.{name}": value})

    async def life() -> None:
        await machine.start()

    with pytest.raises(ConfigException, match=reason):
        world.run(life())


@pytest.mark.parametrize("limit", ["0", "-5"])
def test_sessions_without_a_positive_limit_do_not_expire(limit: str) -> None:
    async def story(channel: Channel) -> None:
        await channel.request(SaslHandshakeRequest(mechanism="PLAIN"))
        response = await channel.request(SaslAuthenticateRequest(auth_bytes=b"\0ana\0secret"))
        assert response.session_lifetime_ms == 0
        await asyncio.sleep(1)
        assert (await channel.request(MetadataRequest())).brokers

    run(story, {"connections.max.reauth.ms": limit})
