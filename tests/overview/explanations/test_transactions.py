"""Tests for explaining why `read_committed` consumers are stuck."""

import asyncio
from contextlib import AsyncExitStack

import pytest

from ottla.client.core.admin.configs import alter_configs
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.questions import explain_cluster, explain_topic
from ottla.overview.findings import Severity
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from tests.overview.explanations.situations import Verify, explained, open_transaction
from tests.sim.small_cluster import ORDERS, SmallCluster

pytestmark = pytest.mark.integration


def test_a_long_running_transaction_is_reported_with_its_producer(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await cluster.produce(3)
        await stack.enter_async_context(open_transaction(cluster))
        assert await explain_cluster(cluster.client) == [], "a young transaction is no problem"
        await asyncio.sleep(10)
        return await explain_cluster(cluster.client)

    found = explained(situation, "transaction-open")
    assert found.severity is Severity.WARNING
    assert found.evidence[0] == "orders-0 ends at offset 4, but its last stable offset is 3."
    assert found.suggestions[-1].command[-3:] == ("forceTerminateTransaction", "--transactionalId", "billing")
    commands_work(found._replace(suggestions=found.suggestions[-1:]))  # the broker then knows the id
    commands_work(found)


def test_a_transaction_cannot_complete_while_a_partition_rejects_its_marker() -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        producer = await stack.enter_async_context(open_transaction(cluster))
        orders = ConfigResource(ConfigResourceType.TOPIC, ORDERS.topic)
        await cluster.client.call(alter_configs(orders, {"min.insync.replicas": "3"}, ()))
        await cluster.brokers[2].stop()
        await producer.commit_transaction()
        return await explain_topic(cluster.client, ORDERS.topic)

    assert "PrepareCommit" in explained(situation, "transaction-ending").evidence[-1]


def test_a_transaction_is_not_reported_as_hanging_while_its_coordinator_is_down() -> None:
    async def situation(cluster: SmallCluster, stack: AsyncExitStack) -> list[Explanation]:
        await stack.enter_async_context(open_transaction(cluster))
        view = await cluster.client.refresh(["__transaction_state"])
        coordinator = cluster.members.brokers[view.topics["__transaction_state"].partitions[0].leader - 2]
        await coordinator.stop()
        stack.push_async_callback(coordinator.start)
        await asyncio.sleep(1)
        return await explain_topic(cluster.client, ORDERS.topic)

    explained(
        situation,
        "transaction-unknown",
        transaction_state_log_replication_factor="1",
        transaction_state_log_min_isr="1",
    )
