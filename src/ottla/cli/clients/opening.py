"""Context managers that create Ottla clients from Kafka-style properties."""

import asyncio
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress

from ottla.cli.clients.client_properties import ClientProperties
from ottla.cli.clients.cluster_connection import hint_if_no_metadata, notice_logger, resolve_bootstrap
from ottla.cli.clients.consumer_properties import (
    consumer_arguments,
    consumer_properties,
    share_consumer_arguments,
)
from ottla.cli.clients.producer_properties import is_idempotent, producer_arguments, producer_properties
from ottla.cli.java.exceptions import JavaException
from ottla.client import RebalanceListener
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.consumer import Consumer
from ottla.client.producer import Producer
from ottla.client.share_consumer import ShareConsumer
from ottla.config.config_exception import ConfigException

_KAFKA_EXCEPTION = "org.apache.kafka.common.KafkaException"


@asynccontextmanager
async def producer(given: Mapping[str, str], client_id: str) -> AsyncIterator[Producer]:
    """Start a producer, and flush and close it on exit.

    Raises JavaException or ConfigException if the properties are invalid.
    """
    properties = producer_properties(given)
    try:
        arguments = producer_arguments(properties, client_id, idempotent=is_idempotent(properties))
        servers = bootstrap_servers(given.get("bootstrap.servers", ""))
    except ConfigException as error:
        raise JavaException("Failed to construct kafka producer", _KAFKA_EXCEPTION) from error

    client = Producer(bootstrap_servers=servers, **arguments)
    cluster_of(client).notify = notice_logger("Producer", arguments["client_id"])

    await client.start(wait=False)
    try:
        with hint_if_no_metadata(cluster_of(client)):
            yield client
    finally:
        await client.close()


@asynccontextmanager
async def consumer(
    given: Mapping[str, str],
    client_id: str,
    topics: str | re.Pattern[str] | tuple[str, ...],
    listener: RebalanceListener | None = None,
    close_timeout_s: float = 30,
) -> AsyncIterator[Consumer]:
    """Start a consumer, and close it on exit.

    Raises JavaException or ConfigException if the properties are invalid.
    """
    properties = consumer_properties(dict(given))
    try:
        arguments = consumer_arguments(properties, client_id)
        servers = bootstrap_servers(given.get("bootstrap.servers", ""))
    except (ConfigException, JavaException) as error:
        raise JavaException("Failed to construct kafka consumer", _KAFKA_EXCEPTION) from error

    client = Consumer(topics, bootstrap_servers=servers, **arguments)
    client._subscription.keeps_start = False  # noqa: SLF001  # Kafka's tools apply `latest` as Java does
    cluster_of(client).notify = notice_logger(
        "Consumer", f"{arguments['client_id']}, groupId={arguments['group_id']}"
    )
    if listener is not None:
        client.rebalance_listener = listener

    await client.start(wait=False)
    try:
        with hint_if_no_metadata(cluster_of(client)):
            yield client
    finally:
        with suppress(TimeoutError):
            async with asyncio.timeout(close_timeout_s):
                client._stream.release()  # noqa: SLF001  # Kafka's tools commit all polled records
                await client.close()


@asynccontextmanager
async def share_consumer(
    given: Mapping[str, str], client_id: str, topic: str
) -> AsyncIterator[ShareConsumer[bytes | None, bytes | None]]:
    """Start a share consumer, and close it on exit.

    Raises JavaException or ConfigException if the properties are invalid.
    """
    arguments = share_consumer_arguments(dict(given), client_id)
    try:
        servers = bootstrap_servers(given.get("bootstrap.servers", ""))
    except ConfigException as error:
        raise JavaException("Failed to construct Kafka share consumer", _KAFKA_EXCEPTION) from error

    client: ShareConsumer[bytes | None, bytes | None] = ShareConsumer(
        topic, bootstrap_servers=servers, **arguments
    )
    cluster_of(client).notify = notice_logger(
        "ShareConsumer", f"{arguments['client_id']}, groupId={arguments['group_id']}"
    )

    async with client:
        with hint_if_no_metadata(cluster_of(client)):
            yield client


def bootstrap_servers(given: str) -> list[str]:
    """Return the servers whose host names can be resolved.

    Raises ConfigException if an entry is malformed, or if no name can be resolved.
    """
    return [f"{host}:{port}" for host, port in resolve_bootstrap(given)]


@asynccontextmanager
async def administrator(given: Mapping[str, str]) -> AsyncIterator[Cluster]:
    """Create an admin client, and close it on exit.

    Raises JavaException or ConfigException if the properties are invalid.
    """
    settings = ClientProperties(given).settings("adminclient-1")
    cluster = Cluster(
        resolve_bootstrap(given.get("bootstrap.servers", "")),
        settings,
        notice_logger("AdminClient", settings.client_id),
    )

    try:
        with hint_if_no_metadata(cluster):
            yield cluster
    finally:
        await cluster.close()
