"""The partition assignors for classic groups, by name."""

from collections.abc import Callable, Mapping
from typing import Final

from ottla.client.core.consumer.assignors.member import Assignment, Member
from ottla.client.core.consumer.assignors.range import assign_range
from ottla.client.core.consumer.assignors.round_robin import assign_round_robin
from ottla.client.core.consumer.assignors.sticky import assign_cooperatively, assign_sticky

Assignor = Callable[[list[Member], Mapping[str, int]], Assignment]

ASSIGNORS: Final[dict[str, Assignor]] = {
    "range": assign_range,
    "roundrobin": assign_round_robin,
    "sticky": assign_sticky,
    "cooperative-sticky": assign_cooperatively,
}
COOPERATIVE: Final = frozenset({"cooperative-sticky"})
"""Assignors that let members keep reading their unrevoked partitions during a rebalance (KIP-429)."""
JAVA_NAMES: Final = {
    "org.apache.kafka.clients.consumer.RangeAssignor": "range",
    "org.apache.kafka.clients.consumer.RoundRobinAssignor": "roundrobin",
    "org.apache.kafka.clients.consumer.StickyAssignor": "sticky",
    "org.apache.kafka.clients.consumer.CooperativeStickyAssignor": "cooperative-sticky",
}
"""Maps each Java assignor class to the corresponding assignor name."""
