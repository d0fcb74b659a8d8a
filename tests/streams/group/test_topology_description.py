"""Tests that `kafka-streams-groups.sh --describe --topology` shows an application's steps (KIP-1331)."""

import asyncio
import re
from collections import Counter
from uuid import uuid4

import pytest

from ottla.cli.kafka.streams_groups.topology_text import format_topology
from ottla.client import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.protocol.wire.messages.streams_group_describe_response import TopologyDescription
from ottla.protocol.wire.primitives import Reader
from ottla.streams import App, Topic
from ottla.streams.group.topology_description import describe_steps
from tests.client.running import run
from tests.streams.comparison.topologies import TOPOLOGIES


def shown(app: App) -> str:
    """Return the text of the tool for the steps that the application sends."""
    sent = bytearray()
    describe_steps(app.topology).write(sent, 0)
    return format_topology(TopologyDescription.read(Reader(sent), 1))


def names(text: str) -> Counter[str]:
    """Return the names in a description. Their order, and the numbers of global stores, may differ."""
    text = re.sub("extractor class: [^)]*", "topic: null", text.replace("compared-", ""))
    return Counter(re.findall(r"[A-Za-z][^\s,\])]*", text))


@pytest.mark.parametrize("name", TOPOLOGIES)
def test_the_tool_shows_each_step_with_its_topics_and_stores(name: str) -> None:
    app = App("compared")
    TOPOLOGIES[name](app)
    assert names(shown(app)) == names(app.topology.describe())


def test_an_application_sends_its_topology_description_at_startup(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"copy-{uuid4().hex}"
        lines, copies = Topic(f"{id_}-lines", value=str), Topic(f"{id_}-copies", value=str)
        app = App(id_, bootstrap_servers=bootstrap)
        app.stream(lines).to(copies)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(lines.name, 1)
            async with app:
                described = None
                while described is None:
                    call = describe_streams_group(id_, with_description=True)
                    described = (await cluster_of(admin).call(call)).description
                    await asyncio.sleep(0.01)
        assert format_topology(described) == shown(app)

    run(work)
