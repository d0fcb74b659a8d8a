"""The coordinator requests and stores topology descriptions (KIP-1331)."""

from dataclasses import replace
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.streams_group_topology_description_update_request import (
    TopologyDescription,
    TopologyDescriptionNode,
    TopologyDescriptionSubtopology,
)
from ottla.server.core.groups.delete_group import DeleteGroup
from ottla.server.core.groups.streams.describe import DescribeStreamsGroup
from ottla.server.core.groups.streams.topology_description import UpdateTopologyDescription
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups.applications import Application, heartbeat, with_changelog
from tests.server.core.groups.coordinator import Coordinator

DESCRIPTION = UpdateTopologyDescription("g", "a", 0, TopologyDescription())
_MINUTE_MS = 60_000


@pytest.fixture
def coordinator() -> Coordinator:
    """A coordinator with the plugin, whose members need no heartbeats."""
    coordinator = with_changelog()
    streams = coordinator.config.group_streams
    patient = streams.session_timeout_ms._replace(default=600 * _MINUTE_MS, highest=600 * _MINUTE_MS)
    streams = replace(streams, stores_topology_descriptions=True, session_timeout_ms=patient)
    coordinator.config = replace(coordinator.config, group_streams=streams)
    return coordinator


@pytest.fixture
def application(coordinator: Coordinator) -> Application:
    application = Application(coordinator)
    application.join("a")
    return application


def is_asked(coordinator: Coordinator, application: Application, **fields: Any) -> bool:
    """Send a heartbeat, and return whether the coordinator asks for the description."""
    response = coordinator.ask(heartbeat("a", application.epochs["a"], **fields))
    assert not isinstance(response, CommandRefused)
    application.epochs["a"] = response.member_epoch
    return bool(response.needs_description)


def test_the_coordinator_backs_off_between_description_requests(
    coordinator: Coordinator, application: Application
) -> None:
    minutes = []
    for minute in range(1, 16):
        coordinator.advance(_MINUTE_MS)
        if is_asked(coordinator, application):
            minutes.append(minute)
    assert minutes == [1, 2, 4, 8]


def test_a_stored_description_is_not_requested_again(
    coordinator: Coordinator, application: Application
) -> None:
    assert coordinator.ask(DESCRIPTION) is ErrorCode.NONE
    coordinator.advance(_MINUTE_MS)
    assert not is_asked(coordinator, application)


def test_an_oversized_description_is_not_stored(coordinator: Coordinator, application: Application) -> None:
    node = TopologyDescriptionNode(name="n" * 1024, node_type=1)
    subtopology = TopologyDescriptionSubtopology(subtopology_id="0", nodes=[node] * 1024)
    response = coordinator.ask(
        DESCRIPTION._replace(description=TopologyDescription(subtopologies=[subtopology]))
    )
    assert isinstance(response, CommandRefused)
    assert response.error is ErrorCode.STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED
    assert coordinator.ask(DescribeStreamsGroup("g")).progress.description is None


def test_old_clients_are_not_asked_for_a_description(
    coordinator: Coordinator, application: Application
) -> None:
    coordinator.advance(_MINUTE_MS)
    assert not is_asked(coordinator, application, can_describe=False)
    assert is_asked(coordinator, application)


def test_a_new_coordinator_requests_the_description_again(
    coordinator: Coordinator, application: Application
) -> None:
    coordinator.ask(DESCRIPTION)
    assert is_asked(coordinator.reload(), application)


def test_a_description_is_deleted_with_its_group(coordinator: Coordinator, application: Application) -> None:
    coordinator.ask(DESCRIPTION)
    application.leave("a")
    assert coordinator.ask(DescribeStreamsGroup("g")).progress.description is not None
    coordinator.ask(DeleteGroup("g"))
    application.join("a")
    assert coordinator.ask(DescribeStreamsGroup("g")).progress.description is None
