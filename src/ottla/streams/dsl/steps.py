"""The `Step` class, which streams and tables use to append nodes to a topology."""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from ottla.client.serdes.serde import Serde, format_name, nullable
from ottla.client.topic import Topic, input_serdes
from ottla.streams.processors import stateless
from ottla.streams.topology.graph import (
    ChoosingSink,
    Partitioner,
    Processor,
    ProcessorFactory,
    Sink,
    Source,
    TimestampExtractor,
    Topology,
    TopologyError,
)
from ottla.streams.topology.types import (
    Format,
    call_site,
    check_is_function_or_none,
    check_is_topic,
    require_serde,
)

_GENERATED = re.compile(r"KSTREAM.*-\d{10}")


@dataclass(frozen=True, slots=True)
class Step:
    """A step in a topology, along with the key and value formats that it emits."""

    topology: Topology
    name: str
    key: Format
    value: Format
    has_new_key: bool = False
    """Whether records may be in the wrong partition for their key."""

    def check_same_app(self, other: "Step") -> None:
        """Raise TopologyError if `other` belongs to a different application."""
        if other.topology is not self.topology:
            name = next(iter(other.topology.nodes[other.name].stores), other.name)
            raise TopologyError(
                f"{name} belongs to another App, {other.topology.application_id!r}. Create it with the same "
                f"App: it reads {', '.join(sorted(other.topology.inputs(other.name)))}."
            )

    def then(self, prefix: str, start: ProcessorFactory, stores: tuple[str, ...] = ()) -> "Step":
        """Add a step with a generated name."""
        return self.add_named_step(self.topology.new_name(prefix), start, stores)

    def add_named_step(
        self,
        name: str,
        start: ProcessorFactory,
        stores: tuple[str, ...] = (),
        *,
        uses_null_keys: bool = False,
    ) -> "Step":
        """Add a step with the given name."""
        self.topology.add(Processor(name, (self.name,), start, stores, uses_null_keys))
        return replace(self, name=name)

    def cached(self) -> "Step":
        """Allow the record cache to buffer this step's updates. The step must be a stored table."""
        serdes = require_serde(self.key, self.name), require_serde(self.value, self.name)
        self.topology.table_serdes[self.name] = serdes
        return self

    def repartition_if_rekeyed(self, name: str | None) -> "Step":
        """Repartition records if they were re-keyed. An optimized topology does this once per step."""
        if not self.has_new_key:
            return self
        if not self.topology.is_optimized:
            return self.repartitioned(name)

        sources = self.topology.shared_repartitions
        if self.name not in sources:
            sources[self.name] = self.repartitioned(name).name
        return replace(self, name=sources[self.name], has_new_key=False)

    def repartitioned(
        self, name: str | None, partitions: int | None = None, partitioner: Partitioner | None = None
    ) -> "Step":
        """Send the records through a topic, so that each key ends up in a single partition.

        The topic is named `APPLICATION_ID-NAME-repartition`. Raises TopologyError if `name` is None.
        """
        if name is None:
            raise TopologyError(
                f"The records of {self.name} were re-keyed, so the next step ({call_site()}) needs a topic "
                "to repartition them. Pass a name to that step, for example name='by-patient'."
            )

        topology = self.topology
        topic = f"{name}-repartition"
        generated = [topology.new_name(f"KSTREAM-{kind}-") for kind in ("SINK", "FILTER", "SOURCE")]
        named = [f"{topic}-{kind}" for kind in ("sink", "filter", "source")]
        sink, between, source = generated if _GENERATED.fullmatch(name) else named
        key = require_serde(self.key, topic)
        value = require_serde(self.value, topic)

        topology.repartition_topics[topic] = partitions
        uses_null_keys = partial(topology.uses_null_keys, source)
        topology.add(Processor(between, (self.name,), stateless.skip_null_keys(uses_null_keys)))
        topology.add(Sink(sink, (between,), topic, nullable(key), nullable(value), partitioner))
        topology.add(Source(source, (topic,), nullable(key), nullable(value)))
        return replace(self, name=source, has_new_key=False)

    def write(
        self,
        prefix: str,
        topic: str,
        key: Serde[Any],
        value: Serde[Any],
        partitioner: Partitioner | None = None,
    ) -> None:
        """Add a sink."""
        self.topology.add(Sink(self.topology.new_name(prefix), (self.name,), topic, key, value, partitioner))

    def write_to_dynamic_topic(
        self, prefix: str, choose: Callable[[Any, Any], Any], partitioner: Partitioner | None
    ) -> None:
        """Add a sink that writes each record to the `Topic` that `choose` returns."""
        self.topology.add(ChoosingSink(self.topology.new_name(prefix), (self.name,), choose, partitioner))


def read_stream(
    topology: Topology, topics: Sequence[Topic[Any, Any]], timestamp: TimestampExtractor | None
) -> Step:
    """Read topics as a stream. The topics must have the same types."""
    if not topics:
        raise TypeError("A stream must read at least one topic.")
    check_is_function_or_none(timestamp)
    for topic in topics:
        check_is_topic(topic)
    if len({(format_name(topic.key), format_name(topic.value)) for topic in topics}) > 1:
        names = ", ".join(topic.name for topic in topics)
        raise TypeError(
            f"The topics {names} have different types. Read each as a stream and merge the streams."
        )

    first = topics[0]
    name = topology.new_name("KSTREAM-SOURCE-")
    source = topology.add_source(
        Source(name, tuple(topic.name for topic in topics), *input_serdes(first), timestamp)
    )
    return Step(topology, source.name, first.key, first.value)
