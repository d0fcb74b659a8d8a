"""Tests that a client without permissions can't hold enough connections to delay other clients."""

import pytest

from ottla.net.channel import Disconnected
from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.server.network import authentication_memory as authentication_memory
from ottla.sim.cluster.members import Members
from tests.server.requests.hostile.secured_cluster import allow_eve, connect, run_secured


@pytest.fixture(autouse=True)
def _room_for_ten_connections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        authentication_memory, "AUTHENTICATION_BYTES_MAX", int(10.5 * authentication_memory.CONNECTION_BYTES)
    )


async def _open_connections(members: Members, count: int) -> None:
    for _ in range(count):
        await (await connect(members, "eve")).request(ApiVersionsRequest(), version=0)


def test_the_oldest_connection_is_closed_if_a_user_without_permissions_opens_too_many() -> None:
    async def story(members: Members) -> None:
        oldest = await connect(members, "eve")
        await _open_connections(members, 12)
        with pytest.raises(Disconnected):
            await oldest.request(ApiVersionsRequest(), version=0)

    run_secured(story)


def test_a_user_granted_permission_after_login_keeps_its_connection() -> None:
    async def story(members: Members) -> None:
        oldest = await connect(members, "eve")
        await allow_eve(members, Operation.READ, "lab")
        for _ in range(12):
            await connect(members, None)
        assert not (await oldest.request(ApiVersionsRequest(), version=0)).error_code

    run_secured(story)
