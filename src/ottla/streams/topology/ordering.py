"""Decides which repartition topics are ordered: their readers merge the writers' records by timestamp."""

from collections.abc import Collection, Iterator, Mapping
from functools import partial

from ottla.streams.state.key_value import KeyValueStore
from ottla.streams.topology.graph import Sink, Store, Subtopology, Topology


def ordered_topics(topology: Topology) -> dict[str, Subtopology]:
    """Return the sub-topology that writes each ordered topic, by the topic's full name.

    A topic is ordered if the results of its reader depend on time, or if that reader writes an ordered topic.
    A topic in a loop, as in a join by foreign key, is not ordered: its reader would wait for itself.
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
    """Return the sub-topologies that reach `reader` through ordered topics, the most upstream first."""
    ordered = ordered_topics(topology)
    writers = {
        name: ordered[full]
        for name in topology.repartition_topics
        if (full := topology.topic(name)) in ordered
    }
    return list(_with_writers(reader, writers, set()))[:-1]


def topics_before(topology: Topology, reader: Subtopology) -> set[str]:
    """Return the full names of the inputs of `reader` and of its `ordered_writers`."""
    path = [*ordered_writers(topology, reader), reader]
    return {topology.topic(topic) for subtopology in path for topic in subtopology.topics}


def ordered_topics_after(topology: Topology, step: str) -> set[str]:
    """Return the full names of the ordered topics to which a step's task writes the step's results."""
    return ordered_topics(topology).keys() & _topics_after(topology, step)


def joined_tables(topology: Topology) -> dict[str, set[str]]:
    """Return, for each input of a join's stream, the inputs that feed only the table of that join."""
    tables: dict[str, set[str]] = {}
    for stream, table in topology.table_joins:
        for topic in topology.inputs(stream):
            tables.setdefault(topic, set()).update(topology.inputs(table) - topology.inputs(stream))
    return tables


def tables_first(topology: Topology, topics: Collection[str]) -> list[str]:
    """Sort the inputs of a task in the order in which records with equal timestamps are processed.

    An input that feeds only the table of a join goes before the inputs of the join's stream, so that a record
    finds a row of the same millisecond. Otherwise, the inputs keep their order.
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
    """Yield the sub-topologies that reach `reader` through the topics of `writers`, and then `reader`."""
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
    return isinstance(store.create, partial) and store.create.func is KeyValueStore
