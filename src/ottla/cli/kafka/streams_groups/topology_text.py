"""Formats the output of `kafka-streams-groups --describe --topology`, like Java's `Topology.describe()`."""

from collections import defaultdict
from collections.abc import Collection, Sequence

from ottla.protocol.topology_description import NodeType
from ottla.protocol.wire.messages.streams_group_describe_response import (
    TopologyDescription,
    TopologyDescriptionNode,
)


def format_topology(topology: TopologyDescription) -> str:
    """Format each subtopology and its nodes, showing each global store as a separate subtopology."""
    text = "Topologies:\n"
    for subtopology in topology.subtopologies:
        text += f"   Sub-topology: {subtopology.subtopology_id}\n{_nodes_text(subtopology.nodes)}\n"
    for number, store in enumerate(topology.global_stores, len(topology.subtopologies)):
        title = f"   Sub-topology: {number} for global store (will not generate tasks)\n"
        text += f"{title}{_nodes_text([store.source, store.processor])}\n"
    return text


def _nodes_text(nodes: Sequence[TopologyDescriptionNode]) -> str:
    predecessors = defaultdict[str, list[str]](list)
    for node in nodes:
        for successor in node.successors:
            predecessors[successor].append(node.name)
    return "".join([f"    {_node_text(node, predecessors[node.name])}\n" for node in nodes])


def _node_text(node: TopologyDescriptionNode, predecessors: Collection[str]) -> str:
    after = f"\n      --> {_names(node.successors)}"
    before = f"\n      <-- {_names(predecessors)}"
    if node.node_type == NodeType.SOURCE:
        return f"Source: {node.name} (topics: [{', '.join(sorted(node.source_topics))}]){after}"
    if node.node_type == NodeType.PROCESSOR:
        return f"Processor: {node.name} (stores: [{', '.join(sorted(node.stores))}]){after}{before}"
    return f"Sink: {node.name} (topic: {node.sink_topic or 'null'}){before}"


def _names(names: Collection[str]) -> str:
    return ", ".join(sorted(names)) or "none"
