"""Builds consumer heartbeats and cluster metadata with topics to assign."""

from typing import Any

from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.member_epochs import JOINING, LEAVING
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.register_broker_record import RegisterBrokerRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.groups.consumer.heartbeat import ConsumerHeartbeat, HeartbeatResponse
from ottla.server.core.groups.modern.member_assignment import Partitions
from ottla.server.core.groups.types.consumer import ConsumerGroup
from ottla.server.core.metadata.image import EMPTY, MetadataImage, Provenance
from ottla.server.core.metadata.replay import apply
from tests.server.core.groups.coordinator import Coordinator


def topic_id(name: str) -> bytes:
    return name.encode().rjust(16, b"\x01")


def partitions(name: str, *indexes: int) -> Partitions:
    return frozenset([TopicIdPartition(topic_id(name), index) for index in indexes])


def with_topics(image: MetadataImage = EMPTY, /, **counts: int) -> MetadataImage:
    """Return metadata with these topics and their numbers of partitions."""
    for name, count in counts.items():
        if image.topics.by_name(name) is None:
            image = apply(image, TopicRecord(name=name, topic_id=topic_id(name)))
        for index in range(count):
            record = PartitionRecord(
                partition_id=index, topic_id=topic_id(name), replicas=[1], isr=[1], leader=1
            )
            image = apply(image, record)
    return image._replace(provenance=Provenance(image.provenance.offset + 1))


def with_racks(image: MetadataImage, *racks: str | None) -> MetadataImage:
    """Return metadata with a broker in each of these racks. Their ids start at 1."""
    for broker_id, rack in enumerate(racks, 1):
        image = apply(image, RegisterBrokerRecord(broker_id=broker_id, rack=rack))
    return image._replace(provenance=Provenance(image.provenance.offset + 1))


def heartbeat(
    member_id: str, epoch: int, owned: Partitions | None = None, **fields: Any
) -> ConsumerHeartbeat:
    values: dict[str, Any] = {
        "group_id": "g",
        "instance_id": None,
        "rack_id": None,
        "rebalance_timeout_ms": None,
        "topics": None,
        "expression": None,
        "assignor": None,
        "client_id": "client",
        "client_host": "/127.0.0.1",
    }
    return ConsumerHeartbeat(member_id=member_id, member_epoch=epoch, owned=owned, **{**values, **fields})


def join(member_id: str, *topics: str, **fields: Any) -> ConsumerHeartbeat:
    return heartbeat(
        member_id,
        JOINING,
        frozenset(),
        **{"rebalance_timeout_ms": 60_000, "topics": frozenset(topics or ("t",)), **fields},
    )


class Members:
    """Consumers that revoke and start to read partitions as the coordinator assigns them."""

    def __init__(self, coordinator: Coordinator) -> None:
        self._coordinator = coordinator
        self.epochs: dict[str, int] = {}
        self.owned: dict[str, Partitions] = {}

    def join(self, member_id: str, *topics: str, **fields: Any) -> None:
        self._accept(self._coordinator.ask(join(member_id, *topics, **fields)))

    def leave(self, member_id: str, epoch: int = LEAVING, **fields: Any) -> None:
        response = self._coordinator.ask(heartbeat(member_id, epoch, **fields))
        assert response == HeartbeatResponse(member_id, epoch)
        del self.epochs[member_id], self.owned[member_id]

    def beat(self, member_id: str, **fields: Any) -> None:
        owned = self.owned[member_id]
        self._accept(self._coordinator.ask(heartbeat(member_id, self.epochs[member_id], owned, **fields)))

    def settle(self) -> dict[str, Partitions]:
        """Send heartbeats until nothing changes, and return the partitions of each member."""
        while True:
            self._coordinator.advance(self._coordinator.config.group_consumer.heartbeat_interval_ms.default)
            before = dict(self.epochs), dict(self.owned)
            for member_id in sorted(self.epochs):
                self.beat(member_id)
            if (self.epochs, self.owned) == before:
                assert consumer_group(self._coordinator).state_name == "Stable"
                return self.owned

    def _accept(self, response: HeartbeatResponse) -> None:
        self.epochs[response.member_id] = response.member_epoch
        if response.assignment is not None:
            self.owned[response.member_id] = response.assignment
        everything = [partition for owned in self.owned.values() for partition in owned]
        assert len(set(everything)) == len(everything), "each partition has one owner"


def consumer_group(coordinator: Coordinator, group_id: str = "g") -> ConsumerGroup:
    group = coordinator.state.groups[group_id]
    assert isinstance(group, ConsumerGroup)
    return group
