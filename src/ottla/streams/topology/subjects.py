"""Registers the schemas that an application writes, under the subjects TOPIC-key and TOPIC-value."""

from functools import partial
from typing import Any

from ottla.client.topic import Topic
from ottla.streams.topology.graph import Sink, Store, Topology


def register_schemas(topology: Topology) -> None:
    """Register the schemas for all sinks and stores, blocking until done. Raises RegistryError."""
    for sink in topology.nodes.values():
        if isinstance(sink, Sink):
            Topic(topology.topic(sink.topic), key=sink.key, value=sink.value).register_blocking()
    for store in topology.stores.values():
        changelog_of(topology.application_id, store).register_blocking()
    for name, serde in topology.hashed_values.items():
        Topic(f"{topology.application_id}-{name}", value=serde).register_blocking()


def changelog_of(application_id: str, store: Store) -> Topic[Any, Any]:
    """Return the topic whose subjects a store's schemas are registered under.

    A table that is restored from its input topic has no changelog, but still uses `-changelog` subjects. It
    can't use the input topic's subjects, because those belong to that topic's producers.
    """
    assert isinstance(store.create, partial), "all steps create their stores in this way"
    key, value, *_ = store.create.args  # an outer join has a third serde, which another store registers
    return Topic(f"{application_id}-{store.name}-changelog", key=key, value=value)
