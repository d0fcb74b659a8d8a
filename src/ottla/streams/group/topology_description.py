"""Describes a topology's steps for admin tools, when the coordinator requests it (KIP-1331)."""

from ottla.protocol.topology_description import NodeType
from ottla.protocol.wire.messages.streams_group_topology_description_update_request import (
    TopologyDescription,
    TopologyDescriptionGlobalStore,
    TopologyDescriptionNode,
    TopologyDescriptionSubtopology,
)
from ottla.streams.topology.graph import ChoosingSink, Node, Sink, Source, Subtopology, Topology


def describe_steps(topology: Topology) -> TopologyDescription:
    """Return the description that Kafka Streams sends for the same topology."""
    subtopologies = topology.subtopologies()
    return TopologyDescription(
        subtopologies=[
            TopologyDescriptionSubtopology(
                subtopology_id=str(subtopology.id), nodes=_describe_nodes(topology, subtopology)
            )
            for subtopology in subtopologies
            if not subtopology.is_global
        ],
        global_stores=[
            _describe_global_store(topology, subtopology)
            for subtopology in subtopologies
            if subtopology.is_global
        ],
    )


def _describe_global_store(topology: Topology, subtopology: Subtopology) -> TopologyDescriptionGlobalStore:
    source, processor = sorted(_describe_nodes(topology, subtopology), key=lambda node: node.node_type)
    return TopologyDescriptionGlobalStore(source=source, processor=processor)


def _describe_nodes(topology: Topology, subtopology: Subtopology) -> list[TopologyDescriptionNode]:
    return [_describe_node(topology, node) for node in sorted(subtopology.nodes, key=lambda node: node.name)]


def _describe_node(topology: Topology, node: Node) -> TopologyDescriptionNode:
    """Describe one step. A sink that chooses the topic for each record is described without a topic."""
    described = TopologyDescriptionNode(name=node.name, node_type=NodeType.PROCESSOR)
    described.successors = sorted(child.name for child in topology.children(node.name))

    match node:
        case Source():
            described.node_type = NodeType.SOURCE
            described.source_topics = sorted(map(topology.topic, node.topics))
        case Sink():
            described.node_type, described.sink_topic = NodeType.SINK, topology.topic(node.topic)
        case ChoosingSink():
            described.node_type = NodeType.SINK
        case _:
            described.stores = sorted(node.stores)

    return described
