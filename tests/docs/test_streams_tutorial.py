"""Tests that the tutorial application keeps pulses that its join can't match to a patient."""

import runpy
from pathlib import Path
from types import SimpleNamespace

import pytest

from ottla.client import Producer
from tests.docs.page import blocks
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.paths import ROOT


@pytest.fixture
def ward(tmp_path: Path) -> SimpleNamespace:
    programs = {block.note: block.text for block in blocks(ROOT / "docs/streams/tutorial.md")}
    path = tmp_path / "ward.py"
    path.write_text(programs["saved as ward.py"].replace("localhost:9092", SERVERS))
    return SimpleNamespace(**runpy.run_path(str(path)))


def test_a_pulse_waits_while_an_open_transaction_hides_its_patient(ward: SimpleNamespace) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create("patients", "pulses")
        process = await node.start(ward.app)
        async with Producer(bootstrap_servers=SERVERS, transactional_id="a") as other, other.transaction():
            await other.send(ward.patients, ward.Patient("Luis", 14), key="luis", timestamp_ms=1)
            await node.producer.send(ward.patients, ward.Patient("Ana", 12), key="ana", timestamp_ms=1)
            await node.send(ward.pulses, ana=ward.Pulse(72, 2))
            await node.settle()
        assert await node.read(ward.unmatched) == []
        (task,) = process.runner.tasks
        assert dict(task.stores["current"].items()) == {"ana": ward.Vital("Ana", 12, 72)}

    with_a_node(check)


@pytest.mark.parametrize("is_backlog", [False, True])
def test_a_pulse_at_the_discharge_timestamp_is_unmatched_only_in_a_backlog(
    ward: SimpleNamespace, *, is_backlog: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create("patients", "pulses")
        await node.producer.send(ward.patients, ward.Patient("Ana", 12), key="ana", timestamp_ms=1)
        await node.send(ward.pulses, ana=ward.Pulse(72, 1))
        if not is_backlog:
            await node.start(ward.app)
        await node.producer.send("patients", None, key="ana", timestamp_ms=1)
        if is_backlog:
            await node.start(ward.app)
        assert bool(await node.read(ward.unmatched)) == is_backlog

    with_a_node(check)


def test_a_backlogged_pulse_is_kept_if_its_patient_record_follows_a_newer_row(ward: SimpleNamespace) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.producer.send(ward.patients, ward.Patient("Luis", 14), key="luis", timestamp_ms=2)
        await node.producer.send(ward.patients, ward.Patient("Ana", 12), key="ana", timestamp_ms=1)
        await node.send(ward.pulses, ana=ward.Pulse(72, 1))
        await node.start(ward.app)
        assert await node.read(ward.unmatched) == [("ana", ward.Vital(None, None, 72))]

    with_a_node(check)
