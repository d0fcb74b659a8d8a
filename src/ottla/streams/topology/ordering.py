"""Decides which repartition topics are ordered.

A task that reads an ordered topic merges the records from the topic's writers by timestamp.
"""

from collections.abc import Collection, Iterator, Mapping
from functools import partial

from ottla.streams.state.stores.key_value import KeyValueStore
from ottla.streams.state.stores.pairs import PairStore
from ottla.streams.topology.graph import Sink, Store, Subtopology, Topology


def ordered_topics(topology: Topology) -> dict[str, Subtopology]:
    """Return the sub-topology that writes to each ordered topic, keyed by the topic's full name.

    A topic is ordered if its reader's results depend on time, or if that reader itself writes to an ordered
    topic. A topic that is part of a cycle, as in a foreign-key join, is never ordered, because its reader
    would wait for itself.
    """
    if not topology.waits_for_inputs:
        return {}

    subtopologies = topology.subtopologies()
    readers = {topic: reader for reader in subtopologies for topic in reader.topics}
    writers = {
        node.topic: writer
        for writer in subtopologies
        for node in writer.nodes
        if isinstance(node, Sink) and node.topic in topology.repartition_topics
    }

    without_loops = {
        topic: writer
        for topic, writer in writers.items()
        if readers[topic].id not in {earlier.id for earlier in _with_writers(writer, writers, set())}
    }
    needing_order = {
        earlier.id
        for reader in subtopologies
        if _depends_on_time(topology, reader)
        for earlier in _with_writers(reader, without_loops, set())
    }

    return {
        topology.topic(topic): writer
        for topic, writer in without_loops.items()
        if readers[topic].id in needing_order
    }


def ordered_writers(topology: Topology, reader: Subtopology) -> list[Subtopology]:
    """Return the sub-topologies that reach `reader` through ordered topics, furthest upstream first."""
    ordered = ordered_topics(topology)
    writers = {
        name: ordered[full]
        for name in topology.repartition_topics
        if (full := topology.topic(name)) in ordered
    }
    return list(_with_writers(reader, writers, set()))[:-1]


def topics_before(topology: Topology, reader: Subtopology) -> set[str]:
    """Return the full names of the topics read by `reader` and its `ordered_writers`."""
    path = [*ordered_writers(topology, reader), reader]
    return {topology.topic(topic) for subtopology in path for topic in subtopology.topics}


def ordered_topics_after(topology: Topology, step: str) -> set[str]:
    """Return the full names of the ordered topics that a step's results reach within its task."""
    return ordered_topics(topology).keys() & _topics_after(topology, step)


def joined_tables(topology: Topology) -> dict[str, set[str]]:
    """Map each stream-side input of a join to the inputs that feed only that join's table."""
    tables: dict[str, set[str]] = {}
    for stream, table in topology.table_joins:
        for topic in topology.inputs(stream):
            tables.setdefault(topic, set()).update(topology.inputs(table) - topology.inputs(stream))
    return tables


def tables_first(topology: Topology, topics: Collection[str]) -> list[str]:
    """Sort a task's inputs into the order used to break ties between equal timestamps.

    An input that feeds only the table side of a join comes before the stream side's inputs, so that a record
    can find a row from the same millisecond. Otherwise, the inputs keep their original order.
    """
    joined = joined_tables(topology)
    tables = {topic: joined.get(topic, set()) for topic in topics}

    ordered = []
    while tables:
        free = (topic for topic, awaited in tables.items() if awaited.isdisjoint(tables))
        first = next(free, next(iter(tables)))  # two inputs can be each other's table
        ordered.append(first)
        del tables[first]
    return ordered


def _topics_after(topology: Topology, step: str) -> Iterator[str]:
    for child in topology.children(step):
        if isinstance(child, Sink):
            yield topology.topic(child.topic)
        yield from _topics_after(topology, child.name)


def _with_writers(
    reader: Subtopology, writers: Mapping[str, Subtopology], visited: set[int]
) -> Iterator[Subtopology]:
    """Yield the sub-topologies that reach `reader` through the topics in `writers`, then `reader`."""
    visited.add(reader.id)
    for topic in reader.topics:
        if topic in writers and writers[topic].id not in visited:
            yield from _with_writers(writers[topic], writers, visited)
    yield reader


def _depends_on_time(topology: Topology, subtopology: Subtopology) -> bool:
    return (
        len(subtopology.topics) > 1
        or any(node.name in topology.timed_steps for node in subtopology.nodes)
        or not all(_is_plain(topology.stores[name]) for name in subtopology.stores)
    )


def _is_plain(store: Store) -> bool:
    return isinstance(store.create, partial) and store.create.func in (KeyValueStore, PairStore)
