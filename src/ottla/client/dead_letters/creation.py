"""Creates dead-letter topics, with a longer retention period than other topics."""

from contextlib import suppress
from typing import Final

from ottla.client.administering.topics import create_topic
from ottla.client.connecting.cluster import Cluster
from ottla.client.dead_letters.fetching import find_topic
from ottla.protocol.errors import ApiError

DEAD_LETTER_CONFIGS: Final = {"retention.ms": str(30 * 86_400_000)}
"""30 days, so that a dead letter outlasts an operator's holiday."""


async def create_dead_letter_topic(cluster: Cluster, topic: str) -> None:
    """Create the topic if it is missing. Call this before producing to it. Raises CallTimedOut.

    A rejection is ignored, because the brokers may still auto-create the topic. If they don't, the producer
    reports it as missing.
    """
    with suppress(ApiError):
        if not (cluster.view.partitions_of(topic) or await find_topic(cluster, topic)):
            await create_topic(cluster, topic, configs=DEAD_LETTER_CONFIGS, exist_ok=True)
