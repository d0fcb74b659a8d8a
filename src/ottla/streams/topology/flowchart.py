"""Draws a topology as a Mermaid flowchart, which Git hosts and many editors can render."""

from collections.abc import Iterator

from ottla.streams.topology.graph import Sink, Source, Subtopology, Topology


def mermaid(topology: Topology) -> str:
    """Return a flowchart of the topics, steps and stores, grouped by sub-topology."""
    subtopologies = topology.subtopologies()
    lines = ["flowchart TD"]
    for subtopology in subtopologies:
        title = f'part{subtopology.id}["Sub-topology {subtopology.id}"]'
        lines += [f"  subgraph {title}", *_steps(subtopology), "  end"]
    for subtopology in subtopologies:
        lines += _links(topology, subtopology)
    return "\n".join(lines) + "\n"


def _steps(subtopology: Subtopology) -> Iterator[str]:
    for node in subtopology.nodes:
        yield f'    {_id("step", node.name)}["{node.name}"]'
    for store in subtopology.stores:
        yield f'    {_id("store", store)}[("{store}")]'


def _links(topology: Topology, subtopology: Subtopology) -> Iterator[str]:
    for node in subtopology.nodes:
        step = _id("step", node.name)
        for parent in node.parents:
            yield f"  {_id('step', parent)} --> {step}"
        for store in node.stores:
            yield f"  {step} <--> {_id('store', store)}"
        if isinstance(node, Source):
            for name in node.topics:
                yield f"  {_topic(topology.topic(name))} --> {step}"
        elif isinstance(node, Sink):
            yield f"  {step} --> {_topic(topology.topic(node.topic))}"


def _topic(name: str) -> str:
    return f'{_id("topic", name)}(["{name}"])'


def _id(kind: str, name: str) -> str:
    return f"{kind}-{name}".replace(".", "_")
