"""Finds the topics that match the `--topic` option."""

from ottla.cli.java.exceptions import IllegalArgument
from ottla.cli.java.joptsimple import Options
from ottla.cli.tool_formats.topic_filter import IncludeList
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import list_topics
from ottla.protocol.topics import is_internal


async def matching_topics(cluster: Cluster, options: Options) -> list[str]:
    """Return the sorted names of the topics that match `--topic`, or of all topics if it wasn't given."""
    exclude_internal = options.has("exclude-internal")
    listed = await cluster.call(list_topics())
    names = sorted(topic.name for topic in listed if not (exclude_internal and topic.internal))

    wanted = options.text("topic")
    if wanted is None:
        return [name for name in names if not (exclude_internal and is_internal(name))]
    include = IncludeList(wanted)
    return [name for name in names if include.allows(name, exclude_internal=exclude_internal)]


def ensure_topic_exists(found: list[str], options: Options) -> None:
    """Raise IllegalArgument if no topic matched, unless `--if-exists` was given."""
    wanted = options.text("topic")
    if wanted and not options.has("if-exists") and not found:
        raise IllegalArgument(f"Topic '{wanted}' does not exist as expected")
