"""Tests that the warnings and procedures in docs/streams/operations.md are accurate."""

import asyncio
import shlex
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Admin, Producer
from ottla.protocol.ids import TopicPartition
from ottla.streams import App, TimeWindows, Topic
from ottla.streams.program.reset import reset
from tests.client.running import run
from tests.docs.page import blocks
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.paths import ROOT
from tests.support.waiting import wait_until_async

pytestmark = [pytest.mark.integration, pytest.mark.slow]

PULSES = Topic("pulses", key=str, value=int)
OUT = Topic("out", key=str, value=int)
MINUTE_MS = 60_000


@dataclass
class Patient:
    ward: str


@dataclass
class PatientWithAllergies(Patient):
    allergies: int = 0


async def deploy(node: SimulatedNode, app: App, *, resets: bool = False) -> dict[str, int]:
    """Run a version until it has processed its input, and return the latest result for each key."""
    if resets:
        await reset(app.topology, app.settings, execute=True)
    await (await node.start(app)).stop()
    return dict(await node.read(OUT))


def new_app() -> App:
    return App("ward", bootstrap_servers=SERVERS, state_store="memory")


def test_reading_a_previously_ignored_field_needs_a_reset() -> None:
    def look_up_allergies(type_: Any) -> App:
        app = new_app()
        patients = app.table(Topic("patients", key=str, value=type_), name="patients")
        app.stream(PULSES).join(patients, lambda _, patient: getattr(patient, "allergies", -1), value=int).to(
            OUT
        )
        return app

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await node.send(
            Topic("patients", key=str, value=PatientWithAllergies), ana=PatientWithAllergies("icu", 2)
        )
        await deploy(node, look_up_allergies(Patient))
        await node.send(PULSES, ana=72)
        assert await deploy(node, look_up_allergies(PatientWithAllergies)) == {"ana": 0}
        assert await deploy(node, look_up_allergies(PatientWithAllergies), resets=True) == {"ana": 2}

    with_a_node(check)


def count_pulses() -> App:
    app = new_app()
    app.stream(PULSES).group_by_key().count("beats").to(OUT)
    return app


def test_a_reset_loses_state_whose_input_has_expired() -> None:
    async def check(node: SimulatedNode) -> None:
        for _ in range(3):
            await node.send(PULSES, ana=72)
        assert await deploy(node, count_pulses()) == {"ana": 3}
        await node.expire(PULSES.name, before=2)
        assert await deploy(node, count_pulses(), resets=True) == {"ana": 1}

    with_a_node(check)


def test_rewinding_offsets_without_a_reset_counts_records_twice() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.send(PULSES, ana=72)
        await deploy(node, count_pulses())
        async with Admin(bootstrap_servers=SERVERS) as admin:
            await admin.alter_group_offsets("ward", {TopicPartition(PULSES.name, 0): 0})
        assert await deploy(node, count_pulses()) == {"ana": 2}

    with_a_node(check)


@pytest.mark.parametrize("resets", [True, False])
def test_reprocessing_from_a_timestamp_preserves_tables_only_after_a_reset(
    ottla_servers: str, *, resets: bool
) -> None:
    id_ = f"ward-{uuid4().hex}"
    pulses, beds = (Topic(f"{name}-{id_}", key=str, value=int) for name in ("pulses", "beds"))
    [text] = [
        block.text for block in blocks(ROOT / "docs/streams/operations.md") if "--to-datetime" in block.text
    ]
    text = (
        text.replace("localhost:9092", ottla_servers).replace("word-count", id_).replace("lines", pulses.name)
    )
    command = shlex.split(text.replace("\\\n", ""))
    chosen_ms = int(datetime.fromisoformat(command[-1]).timestamp() * 1000)

    async def run_until(count: int, rows: dict[str, int]) -> None:
        app = App(id_, bootstrap_servers=ottla_servers, state_store="memory")
        table = app.table(beds, name="beds")
        grouped = app.stream(pulses).group_by_key()
        lifetime = grouped.count("beats")
        windows = grouped.windowed_by(TimeWindows(timedelta(days=1), grace=timedelta(0)), late="drop").count(
            "days"
        )
        async with app:
            await wait_until_async(partial(dict, app.query(lifetime)), equals={"ana": count})
            await wait_until_async(partial(dict, app.query(table)), equals=rows)
            assert list(app.query(windows).values()) == [count]

    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(beds, 7, key="ana", timestamp_ms=chosen_ms - 2 * MINUTE_MS)
            for minutes in (-1, 1, 2):
                await producer.send(pulses, 72, key="ana", timestamp_ms=chosen_ms + minutes * MINUTE_MS)
        await run_until(3, {"ana": 7})

        if resets:
            app = App(id_, bootstrap_servers=ottla_servers, state_store="memory")
            await reset(app.topology, app.settings, execute=True)
        tool = await asyncio.create_subprocess_exec(*command, cwd=ROOT)
        assert await tool.wait() == 0
        await run_until(2, {"ana": 7} if resets else {})

    run(work)
