"""Tests that each siege check detects a planted bug."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from tests.system.fuzz.extremes import Extreme, frame_of
from tests.system.fuzz.hostile_clients import WITHOUT_PERMISSIONS
from tests.system.fuzz.siege import Siege, besieged

pytestmark = [pytest.mark.slow, pytest.mark.interpreted]


@pytest.fixture(scope="module")
def siege(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Siege]:
    with besieged(tmp_path_factory.mktemp("siege"), has_bugs=True) as started:
        yield started


def _trigger(siege: Siege, bug: str) -> str:
    """Send a request that the broker forwards, and return the harm."""
    request = CreateTopicsRequest(topics=[CreatableTopic(name="new")], timeout_ms=1_000)
    extreme = Extreme(bug, frame_of("create_topics", 7, request, client_id=bug))
    return "\n".join(siege.attack(WITHOUT_PERMISSIONS, extreme, timeout_s=10))


def test_a_request_without_a_bug_does_no_harm(siege: Siege) -> None:
    assert not _trigger(siege, "no bug")


@pytest.mark.parametrize(
    ("bug", "harm"),
    [
        ("a blocked event loop", "made a bystander wait"),
        ("starved connections", "made a bystander wait"),
        ("a peak of memory", "grew by"),
        ("a flooded log", "bytes within a minute"),
    ],
)
def test_harm_to_the_broker_is_detected(bug: str, harm: str, siege: Siege) -> None:
    assert any(line.startswith("Node 1") and harm in line for line in _trigger(siege, bug).splitlines())


@pytest.mark.parametrize(
    ("bug", "harm"),
    [
        ("a blocked controller", "made a bystander wait"),
        ("an exception in the controller", "logged an error"),
    ],
)
def test_harm_to_the_active_controller_is_detected(bug: str, harm: str, siege: Siege) -> None:
    assert f"Node {siege.resources.active_controller()} {harm}" in _trigger(siege, bug)


def test_a_disconnected_bystander_is_detected(tmp_path: Path) -> None:
    with besieged(tmp_path, has_bugs=True) as own:
        assert "Node 1 failed a bystander" in _trigger(own, "closed connections")


def test_stopped_replication_is_detected(tmp_path: Path) -> None:
    with besieged(tmp_path, has_bugs=True) as own:
        _trigger(own, "ignored followers")
        assert "A well-behaved client is affected" in own.resources.side_effect()


def test_a_request_that_halts_the_active_controller_does_not_halt_other_nodes(tmp_path: Path) -> None:
    with besieged(tmp_path, has_bugs=True) as own:
        controller = own.active_controller
        assert "has halted" in _trigger(own, "a halt of the controller")
        assert [node for node in own.nodes if node.has_halted] == [controller]
