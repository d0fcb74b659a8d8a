"""Tests that per-host connection limits apply to the host's addresses, however the host is written."""

import asyncio

import pytest

from ottla.protocol.wire.messages.alter_client_quotas_request import (
    AlterClientQuotasRequest,
    EntityData,
    EntryData,
    OpData,
)
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from tests.server.requests.node_in_process import a_node
from tests.support.waiting import wait_until_async


@pytest.mark.parametrize(
    ("host", "address"), [("localhost", "127.0.0.1"), ("::1", "0:0:0:0:0:0:0:1"), ("10.0.0.1", "10.0.0.1")]
)
def test_a_host_quota_applies_to_the_resolved_address(host: str, address: str) -> None:
    async def check() -> None:
        entry = EntryData(
            entity=[EntityData(entity_type="ip", entity_name=host)],
            ops=[OpData(key="connection_creation_rate", value=1.0)],
        )
        async with a_node() as running, running.connection() as client:
            response = await client.ask("alter_client_quotas", 1, AlterClientQuotasRequest(entries=[entry]))
            assert response.entries[0].error_code == 0
            rates = running.node.acceptor.rates
            await wait_until_async(lambda: rates.add(address, now_ms=0).is_refused, interval_s=0.001)

    asyncio.run(check())


def test_a_host_name_can_have_its_own_connection_limit() -> None:
    async def check() -> None:
        async with (
            a_node(max_connections_per_ip="0", max_connections_per_ip_overrides="localhost:10") as running,
            running.connection() as client,
        ):
            assert (await client.ask("api_versions", 0, ApiVersionsRequest())).error_code == 0

    asyncio.run(check())
