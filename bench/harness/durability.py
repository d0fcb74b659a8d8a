"""Runs a case at both durabilities: with fsync, which is Ottla's default, and without, which is Kafka's."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from bench.cases.case import Case
from bench.harness.contenders import Contender
from bench.harness.figures import Figures
from bench.harness.nodes import Nodes
from bench.harness.results import WITH_FSYNC, WITHOUT_FSYNC
from ottla import client
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType

_NEVER = 2**63 - 1

_NodesOf = Callable[[Contender], Nodes]


async def set_syncs(administrator: Mapping[str, Any], *, syncs: bool) -> None:
    """Make all brokers fsync each write before acknowledging it, or restore Kafka's default."""
    async with client.Admin(**administrator) as admin:
        brokers = ConfigResource(ConfigResourceType.BROKER, "")
        await admin.alter_configs(brokers, {"log.flush.interval.messages": str(1 if syncs else _NEVER)}, [])


def at_both_durabilities(case: Case, nodes_of: _NodesOf = Contender.shared) -> list[Case]:
    """Return the variants of a case that writes to the nodes that `nodes_of` returns.

    The variant without fsync comes first, because the other one is too slow to warm up a JVM.
    """
    return [without_fsync(case), with_fsync(case, nodes_of)]


def without_fsync(case: Case) -> Case:
    return replace(case, title=case.title + WITHOUT_FSYNC)


def with_fsync(case: Case, nodes_of: _NodesOf = Contender.shared) -> Case:
    def measure(contender: Contender) -> Figures:
        administrator = {"bootstrap_servers": nodes_of(contender).bootstrap}
        asyncio.run(set_syncs(administrator, syncs=True))
        try:
            return case.measure(contender)
        finally:
            asyncio.run(set_syncs(administrator, syncs=False))

    return replace(case, title=case.title + WITH_FSYNC, measure=measure)
