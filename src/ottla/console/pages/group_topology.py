"""Draws a Streams topology as an overview diagram, plus one diagram per sub-topology."""

import re
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Final

from ottla.client.core.admin.streams_groups import DescribedStreamsGroup, describe_streams_group
from ottla.console.pages.groups import find_group
from ottla.console.rendering.graphs import Arrow, Box, Drawing, lay_out
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.groups import GroupProgress
from ottla.overview.text import Text
from ottla.protocol.topology_description import NodeType
from ottla.protocol.wire.messages.streams_group_describe_response import TopologyDescriptionNode
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.web.messages import Response

_GENERATED: Final = re.compile(r"K(?:STREAM|TABLE)-(.+)-(\d{10})")
_STEPS_MAX: Final = 500
"""Bounds the layout time, because an application can submit an arbitrarily large description."""
Steps = Sequence[TopologyDescriptionNode]
TopicBoxFactory = Callable[[str], tuple[Hashable, Box]]
"""A function that returns the key and box for a topic."""


async def show_topology(request: ConsoleRequest) -> Response:
    row = await find_group(request)
    try:
        described = await request.cluster.call(describe_streams_group(row.name, with_description=True))
    except UnsupportedVersion:  # brokers older than Apache Kafka 4.4
        described = await request.cluster.call(describe_streams_group(row.name))

    topic_box = partial(_topic_box, request, row.group)
    parts = _parts(described)
    is_too_large = sum(map(len, parts.values())) + len(described.subtopologies) > _STEPS_MAX
    pictures = {}
    if not is_too_large:
        if described.subtopologies and len(parts) != 1:
            pictures[Text("All parts")] = _draw_overview(described, topic_box)
        pictures |= {title: _draw_steps(steps, topic_box) for title, steps in parts.items()}

    return request.render(
        "group_topology.html", row=row, pictures=pictures, has_steps=bool(parts), is_too_large=is_too_large
    )


def _parts(described: DescribedStreamsGroup) -> dict[Text, Steps]:
    if described.description is None:
        return {}

    parts: dict[Text, Steps] = {
        _title(subtopology.subtopology_id): subtopology.nodes
        for subtopology in described.description.subtopologies
    }
    for store in described.description.global_stores:
        parts[Text("Global store {name}", name=", ".join(store.processor.stores))] = (
            store.source,
            store.processor,
        )
    return parts


def _title(id_: str) -> Text:
    return Text("Sub-topology {id}", id=id_)


def _topic_box(request: ConsoleRequest, group: GroupProgress, topic: str) -> tuple[Hashable, Box]:
    """Return a topic's key and box.

    Topology descriptions omit the application id from internal topic names, so it is added back here.
    """
    topics = request.watcher.latest.topics if request.watcher.latest else {}
    prefix = f"{group.listing.id}-"
    name = prefix + topic if topic not in topics and prefix + topic in topics else topic

    lags = [
        progress.lag
        for (owner, _), progress in group.partitions.items()
        if owner == name and progress.lag is not None
    ]
    detail = (
        Text("Topic, lag {lag}", lag=request.templates.language.number(sum(lags))) if lags else Text("Topic")
    )
    link = request.url("topics", name, "messages") if name in topics else ""
    return ("topic", name), Box("topic", name.removeprefix(prefix), detail, link)


def _draw_overview(described: DescribedStreamsGroup, topic_box: TopicBoxFactory) -> Drawing:
    boxes: dict[Hashable, Box] = {}
    arrows = []
    steps = (
        {subtopology.subtopology_id: subtopology.nodes for subtopology in described.description.subtopologies}
        if described.description
        else {}
    )

    for part in described.subtopologies:
        tasks = sum(len(member.tasks.active.get(part.id, ())) for member in described.members)
        boxes[part.id] = Box(
            "application", _title(part.id), Text("{n} task running|{n} tasks running", n=tasks)
        )

        for key, box in map(topic_box, (*part.source_topics, *part.repartition_topics)):
            boxes[key] = box
            arrows.append(Arrow(key, part.id))

        sinks = (
            *part.repartition_sinks,
            *(step.sink_topic for step in steps.get(part.id, ()) if step.sink_topic),
        )
        for key, box in map(topic_box, sinks):
            boxes[key] = box
            arrows.append(Arrow(part.id, key))

    return lay_out(boxes, list(dict.fromkeys(arrows)))


def _draw_steps(steps: Steps, topic_box: TopicBoxFactory) -> Drawing:
    """Draw a sub-topology's steps, showing sources and sinks as their topics."""
    shown = {step.name: _boxes_of(step, topic_box) for step in steps}
    boxes = {key: box for step_boxes in shown.values() for key, box in step_boxes.items()}

    arrows = []
    for step in steps:
        targets = [key for name in step.successors for key in shown.get(name, ())]
        for store in step.stores:
            boxes["store", store] = Box("store", store, Text("State store"))
            targets.append(("store", store))
        arrows += [Arrow(source, target) for source in shown[step.name] for target in targets]
    return lay_out(boxes, list(dict.fromkeys(arrows)))


def _boxes_of(step: TopologyDescriptionNode, topic_box: TopicBoxFactory) -> dict[Hashable, Box]:
    if step.node_type == NodeType.SOURCE and step.source_topics:
        return dict(map(topic_box, step.source_topics))
    if step.sink_topic:
        key, box = topic_box(step.sink_topic)
        return {("sink", key): box}
    if generated := _GENERATED.fullmatch(step.name):
        detail = Text("Step {number}", number=int(generated[2]))
        return {step.name: Box("processor", generated[1].lower(), detail)}
    return {step.name: Box("processor", step.name, Text("Step"))}


PAGES: Final = [Page("GET", "/groups/{group}/topology", show_topology)]
