"""Finds an application's internal topics, so that they can be deleted along with its group."""

import re
from typing import Final

from ottla.cli.group_tools.command import print_error
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.streams_groups import describe_streams_group

_NAME: Final = re.compile(
    r".+-(?:changelog|repartition|subscription-registration-topic|subscription-response-topic)"
    r"|.+-KTABLE-FK-JOIN-SUBSCRIPTION-(?:REGISTRATION|RESPONSE)-\d+-topic"
)


def is_internal(topic: str) -> bool:
    """Return whether a topic name follows the Kafka Streams naming pattern for internal topics."""
    return _NAME.fullmatch(topic) is not None


async def internal_topics(cluster: Cluster, group: str, timeout_ms: int) -> list[str]:
    """Return a group's internal topics, skipping and reporting any that have an unexpected name.

    Raises ApiError if the group can't be described.
    """
    subtopologies = (await cluster.call(describe_streams_group(group), timeout_ms)).subtopologies
    sources = {topic for subtopology in subtopologies for topic in subtopology.source_topics}

    internal = []
    for topic in (
        name
        for subtopology in subtopologies
        for name in (*subtopology.repartition_topics, *subtopology.changelog_topics)
    ):
        if topic in sources:
            continue
        if topic.startswith(f"{group}-") and is_internal(topic):
            internal.append(topic)
        else:
            print_error(
                f"The internal topic '{topic}' is not inferred as internal and thus will not be deleted with "
                f"the group '{group}'."
            )
    return internal
