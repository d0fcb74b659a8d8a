"""Deletes the application's internal topics."""

import sys
from collections.abc import Sequence

from ottla.cli.java.exceptions import IllegalArgument
from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.streams_application_reset.offsets import listed, names_in
from ottla.cli.kafka.streams_groups.internal_topics import is_internal
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import delete_topics
from ottla.java.hash_order import hash_order


async def delete_internal_topics(cluster: Cluster, options: Options, topics: Sequence[str]) -> None:
    """Delete the internal topics named on the command line, or all of them if none is named.

    Raises:
        ApiError: If the broker rejects the deletion.
        IllegalArgument: If a named topic isn't one of the application's internal topics.
    """
    user_topics = {*names_in(options, "input-topics"), *names_in(options, "intermediate-topics")}
    prefix = f"{options.text('application-id')}-"
    internal = [
        name
        for name in hash_order(topics)
        if name not in user_topics and name.startswith(prefix) and is_internal(name)
    ]

    chosen = names_in(options, "internal-topics")
    if not set(chosen) <= set(internal):
        raise IllegalArgument(
            "Invalid topic specified in the --internal-topics option. Ensure that the topics specified are "
            "all internal topics. Do a dry run without the --internal-topics option to see the list of all "
            "internal topics that can be deleted."
        )

    kind = "specified" if chosen else "inferred"
    sys.stdout.write(f"Deleting {kind} internal topics {listed(chosen or internal)}\n")
    if not options.has("dry-run") and (chosen or internal):
        await cluster.call(delete_topics(chosen or internal))
    sys.stdout.write("Done.\n")
