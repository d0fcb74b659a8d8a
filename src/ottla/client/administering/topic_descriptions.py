"""Describes topics page by page, since their partitions may not fit in one response (KIP-966)."""

from collections.abc import Sequence

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import DescribedTopic, describe_topics

PARTITIONS_PER_RESPONSE = 2_000


async def fetch_topic_descriptions(
    cluster: Cluster, names: Sequence[str], limit: int = PARTITIONS_PER_RESPONSE
) -> list[DescribedTopic]:
    """Describe topics in the order of `names`, sending as many requests as it takes."""
    if not names:
        return []  # an empty request would return all topics

    topics_by_name: dict[str, DescribedTopic] = {}
    cursor: tuple[str, int] | None = None

    while True:
        page = await cluster.call(describe_topics(names, limit, cursor))
        for topic in page.topics:
            merged = topics_by_name.setdefault(topic.name, DescribedTopic(topic.name, topic.id, []))
            merged.partitions.extend(topic.partitions)
        if page.cursor is None:
            return [topics_by_name[name] for name in dict.fromkeys(names)]
        cursor = page.cursor
