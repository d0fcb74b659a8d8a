"""Counts the calls per request on all three brokers, while a client sends one request at a time."""

from collections.abc import Awaitable, Callable
from contextlib import closing

from bench.budgets.calls import Calls, count_calls
from bench.budgets.cluster import GROUP, INPUT, PASSWORD, USER
from ottla.client import Consumer, Producer, TopicPartition
from ottla.net.channel import Channel
from ottla.net.connection_security import Security
from ottla.net.sasl.plain import Plain
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.sim.cluster.members import CLIENT_PORT, REQUEST_TIMEOUT_S, Members

_WARM_UP_REQUESTS = 10
_REQUESTS = 200
_VALUE = bytes(100)


async def produce(cluster: Members) -> Calls:
    """Write one record with an idempotent producer, and wait until all replicas have fsynced it."""
    async with Producer(**cluster.settings("producer"), linger_ms=0) as producer:
        return await _count_requests(cluster, lambda _: producer.send(INPUT, _VALUE))


async def fetch(cluster: Members) -> Calls:
    """Fetch the next batch in a fetch session.

    This uses raw requests, because a `Consumer` would read ahead outside the measured period.
    """
    async with Producer(**cluster.settings("producer"), linger_ms=0) as producer:
        for _ in range(_WARM_UP_REQUESTS + _REQUESTS):
            await producer.send(INPUT, _VALUE)

    with closing(await _connect(cluster.brokers[0].host)) as channel:
        metadata = await channel.request(MetadataRequest(topics=[MetadataRequestTopic(name=INPUT)]))
    [topic] = metadata.topics
    [leader] = [broker for broker in metadata.brokers if broker.node_id == topic.partitions[0].leader_id]
    session_id = 0

    async def fetch_batch(number: int) -> None:
        nonlocal session_id
        partition = FetchPartition(partition=0, fetch_offset=number, partition_max_bytes=2 * len(_VALUE))
        topics = [FetchTopic(topic_id=topic.topic_id, partitions=[partition])]
        response = await channel.request(
            FetchRequest(
                max_wait_ms=500, min_bytes=1, session_id=session_id, session_epoch=number, topics=topics
            )
        )
        assert response.responses[0].partitions[0].records, "each fetch returns a batch"
        session_id = response.session_id

    with closing(await _connect(leader.host)) as channel:
        return await _count_requests(cluster, fetch_batch)


async def offset_commit(cluster: Members) -> Calls:
    """Commit one offset as a member of a group."""
    settings = cluster.settings("consumer")
    async with Consumer[bytes, bytes](
        INPUT, group_id=GROUP, enable_auto_commit=False, **settings
    ) as consumer:
        while not consumer.assignment:
            await consumer.poll(timeout_ms=1_000)

        partition = TopicPartition(INPUT, 0)
        return await _count_requests(cluster, lambda number: consumer.commit({partition: number}))


async def _count_requests(cluster: Members, send: Callable[[int], Awaitable[object]]) -> Calls:
    """Return the brokers' calls per invocation of `send`, which receives the request's number."""
    for number in range(_WARM_UP_REQUESTS):
        await send(number)

    with count_calls({broker.host for broker in cluster.brokers}, per=_REQUESTS) as calls:
        for number in range(_REQUESTS):
            await send(_WARM_UP_REQUESTS + number)
    return calls


async def _connect(host: str) -> Channel:
    security = Security(authenticate=lambda _: Plain(USER, PASSWORD))
    channel = Channel(host, CLIENT_PORT, "consumer", security=security)
    await channel.open(REQUEST_TIMEOUT_S)
    return channel
