"""Checks that each table aggregation still matches its table after an upgrade.

When a row changes, the aggregation subtracts the old value, which it reads from the table's store. The result
is correct only if that store holds exactly the rows that the aggregation has added.
"""

from collections.abc import Mapping

from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.protocol.ids import TopicPartition
from ottla.streams.topology.graph import Topology, TopologyError
from ottla.streams.topology.offset_metadata import OffsetMetadata, decode_metadata
from ottla.streams.topology.reset_advice import RESET_OR_UNDO
from ottla.streams.topology.stored_formats import aggregated_stores, missing_values_error

Commits = Mapping[TopicPartition, CommittedOffset]


def check_table_aggregations(topology: Topology, committed: Commits) -> None:
    """Raise TopologyError if an aggregation would count rows twice, or subtract rows that it never added."""
    if not topology.grouped_stores:
        return

    read = {topology.topic(topic) for subtopology in topology.subtopologies() for topic in subtopology.topics}
    everything = decode_metadata(commit.metadata for commit in committed.values())
    current = decode_metadata(commit.metadata for (topic, _), commit in committed.items() if topic in read)

    for name, tables in topology.grouped_stores.items():
        # Commits for a removed input may describe a much older version, so use them only as a fallback.
        previous = aggregated_stores(current, name) or aggregated_stores(everything, name)
        # Two copies of the same topic have the same rows, even if the stores have different names.
        is_replaced = any(
            all(f"{store}/{topic}" not in everything.first_counts for topic in topology.grouped_copies[name])
            for store in previous - set(tables)
        )

        for table in tables:
            _check_copy(topology, name, table, committed)
            if table in previous or not _starts_empty(topology, table, committed, everything):
                continue

            # An aggregation that was removed and then added back still has its totals, but no entry for its
            # table.
            is_back = not previous and name in everything.formats and _has_run(topology, table, committed)
            if is_replaced or is_back:
                raise TopologyError(
                    f"The table that {name} aggregates was replaced by {table}, which starts empty, so rows "
                    f"would be counted twice. {RESET_OR_UNDO}"
                )


def _starts_empty(topology: Topology, table: str, committed: Commits, metadata: OffsetMetadata) -> bool:
    """Return whether a store has nothing to restore. A copy is restored up to the committed offsets."""
    source_topic = topology.stores[table].source_topic
    if source_topic is None:
        return table not in metadata.formats
    return all(topic != source_topic for topic, _ in committed)


def _has_run(topology: Topology, table: str, committed: Commits) -> bool:
    """Return whether the table's task has processed input in a version that didn't have this table."""
    subtopology = next(part for part in topology.subtopologies() if table in part.stores)
    topics = set(map(topology.topic, subtopology.topics))
    return any(_own_commits(topic, committed) for topic in topics)


def _check_copy(topology: Topology, aggregation: str, table: str, committed: Commits) -> None:
    """Raise TopologyError if a table is restored from input records that the aggregation doesn't include.

    The store's name doesn't matter here, so an optimized table can be renamed.
    """
    topic = topology.stores[table].source_topic
    if topic is None:
        return

    for metadata in _own_commits(topic, committed):
        # `first_counts` has an entry `store/topic` for each input of a table.
        stores = aggregated_stores(metadata, aggregation)
        if table not in stores and not any(f"{store}/{topic}" in metadata.first_counts for store in stores):
            raise missing_values_error(aggregation, table)


def _own_commits(topic: str, committed: Commits) -> list[OffsetMetadata]:
    """Return the metadata for each partition of a topic from which the application has processed records.

    Commits by tools and by Java are omitted, because they don't list the stores.
    """
    commits = [commit for (name, _), commit in committed.items() if name == topic and commit.offset > 0]
    decoded = [decode_metadata([commit.metadata]) for commit in commits]
    return [metadata for metadata in decoded if metadata.topic_ids]
