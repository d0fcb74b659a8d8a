"""A simulated broker that hosts one partition replica and talks to real controllers.

It receives metadata with a delay, but sees other brokers' logs immediately.
"""

from typing import TYPE_CHECKING, Any

from ottla.protocol.wire.messages.alter_partition_request import (
    AlterPartitionRequest,
    BrokerState,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.broker_heartbeat_request import BrokerHeartbeatRequest
from ottla.protocol.wire.messages.broker_heartbeat_response import BrokerHeartbeatResponse
from ottla.protocol.wire.messages.broker_registration_response import BrokerRegistrationResponse
from ottla.server.core.controller.brokers.heartbeats import BrokerHeartbeat, FenceDeadBroker
from ottla.server.core.controller.brokers.registration import RegisterBroker
from ottla.server.core.controller.isr import AlterPartition
from ottla.server.core.metadata.partitions import PartitionRegistration
from tests.server.core.controller.cluster import a_registration, incarnation
from tests.support.seeded import must

if TYPE_CHECKING:
    from tests.server.core.controller.cluster_history import World

TOPIC = "orders"
_HEARTBEAT_MS = 150
_LAG_MS, _RETRY_MS = 300, 200
"""Time without a fetch after which a follower is not in sync, and time until a proposal is repeated."""


class Broker:
    """Acts every few milliseconds while it runs. Its log is kept when it stops."""

    def __init__(self, world: "World", broker_id: int) -> None:
        self.world, self.id = world, broker_id
        self.log: list[int] = []
        self.alive, self.cut_off, self.leaving = False, False, False
        self.starts, self.epoch, self.previous_epoch = 0, -1, -1
        self.start()

    def start(self) -> None:
        """Start a new incarnation, without metadata."""
        self.alive, self.leaving = True, False
        self.starts, self.epoch, self.read = self.starts + 1, -1, 0
        self.high_watermark = 0
        self._leads: int | None = None
        self.proposed: set[int] = set()
        self._asks, self._quiet_until_ms = False, 0
        self.act()

    def stop(self, *, clean: bool) -> None:
        self.alive = False
        self.previous_epoch = self.epoch if clean else -1
        if not clean and self.world.random.random() < 0.5:
            dead = FenceDeadBroker(self.id, self.epoch, self.world.schedule.now_ms)
            self.world.schedule.soon(50, lambda: self.world.controllers.submit(dead))

    @property
    def partition(self) -> PartitionRegistration | None:
        """The state of the partition in this broker's metadata."""
        return self.world.controllers.image(self.read).topics.partition(TOPIC, 0)

    @property
    def is_registered(self) -> bool:
        """Whether the broker runs, and this incarnation is registered."""
        known = self.world.controllers.state.image.brokers.get(self.id)
        return self.alive and known is not None and known.epoch == self.epoch

    def act(self) -> None:
        start = self.starts
        self.world.schedule.after(
            self.world.random.randint(10, 60), lambda: self.act() if self.starts == start else None
        )
        if not self.alive:
            return
        if not self.cut_off:
            self._read_metadata()
            self._speak_to_the_controller()
        partition = self.partition
        if partition is None or self.epoch < 0 or self.read <= self.epoch:
            return  # older metadata is for the previous incarnation
        if self.id not in partition.replicas:
            self.log = []
        elif partition.leader == self.id:
            self._lead(partition)
        elif partition.leader >= 0:
            self._follow(partition)

    # Controller

    def _read_metadata(self) -> None:
        self.read = self.world.random.randint(self.read, max(self.read, self.world.controllers.committed))

    def _speak_to_the_controller(self) -> None:
        if self._asks or self.world.schedule.now_ms < self._quiet_until_ms:
            return
        self._asks = True
        self._quiet_until_ms = self.world.schedule.now_ms + _HEARTBEAT_MS
        if self.epoch < 0:
            request = a_registration(
                self.id,
                incarnation_id=incarnation(self.id, self.starts),
                previous_broker_epoch=self.previous_epoch,
            )
            self._ask(RegisterBroker(request, 4), self._registered)
        else:
            beat = BrokerHeartbeatRequest(
                broker_id=self.id,
                broker_epoch=self.epoch,
                current_metadata_offset=self.read - 1,
                want_shut_down=self.leaving,
            )
            self._ask(BrokerHeartbeat(beat), self._heard)

    def _ask(self, command: Any, on_response: Any) -> None:
        """Send a command to the controller. The broker repeats lost ones."""
        start = self.starts

        def take(response: Any) -> None:
            if self.starts == start and self.alive and not self.cut_off:
                self._asks = False
                on_response(response)

        def give_up() -> None:
            if self.starts == start:
                self._asks = False

        def arrive() -> None:
            if self.starts == start:
                self.world.controllers.submit(command, take)

        self.world.schedule.soon(20, arrive)
        self.world.schedule.after(200, give_up)

    def _registered(self, response: BrokerRegistrationResponse) -> None:
        if response.error_code == 0:
            self.epoch = response.broker_epoch

    def _heard(self, response: BrokerHeartbeatResponse) -> None:
        if response.should_shut_down and self.leaving:
            self.stop(clean=True)

    # Leader

    def _lead(self, partition: PartitionRegistration) -> None:
        if self._leads != partition.leader_epoch:
            self._begin_to_lead(partition)
        if len(partition.isr) >= min(self.world.min_isr, len(partition.replicas)):
            if self.world.random.random() < 0.3:
                self.log.append(self.world.next_value())
            self._commit(partition)
        self._propose(partition)

    def _begin_to_lead(self, partition: PartitionRegistration) -> None:
        latest = self.world.partition
        if latest is None or latest.leader_epoch == partition.leader_epoch:
            # Otherwise the metadata is older than this epoch.
            lost = sorted(self.world.acknowledged - set(self.log))
            must(not lost, "a leader has all acknowledged records", self.id, partition, lost[:3])
        self._leads, self._start = partition.leader_epoch, len(self.log)
        self._ends = {self.id: len(self.log)}
        self._heard_ms = dict.fromkeys(partition.replicas, self.world.schedule.now_ms)
        self._epochs = {self.id: self.epoch}
        self.proposed, self._proposed_at, self._asked_ms = set[int](), -1, -_RETRY_MS

    def fetched(self, follower: "Broker") -> None:
        """Handle a fetch of a follower, which has everything up to its log end."""
        self._ends[follower.id], self._epochs[follower.id] = len(follower.log), follower.epoch
        self._heard_ms[follower.id] = self.world.schedule.now_ms

    def _commit(self, partition: PartitionRegistration) -> None:
        """Commit the records that all replicas have that are in the ISR or proposed for it."""
        self._ends[self.id] = len(self.log)
        proposed = self.proposed if self._proposed_at == partition.partition_epoch else set()
        committed = min(self._ends.get(each, 0) for each in proposed.union(partition.isr))
        if committed > self.high_watermark:
            self.world.acknowledged.update(self.log[self.high_watermark : committed])
            self.high_watermark = committed

    def _propose(self, partition: PartitionRegistration) -> None:
        isr = [each for each in partition.replicas if each == self.id or self._is_in_sync(partition, each)]
        now_ms = self.world.schedule.now_ms
        if set(isr) == set(partition.isr) or now_ms - self._asked_ms < _RETRY_MS or self.cut_off:
            return
        self._asked_ms = now_ms
        if self._proposed_at != partition.partition_epoch:
            self.proposed, self._proposed_at = set(), partition.partition_epoch
        self.proposed.update(isr)
        command = AlterPartition(self._proposal(partition, isr), 3)
        delay_max_ms = self.world.random.choice((100, 100, 2_000))
        self.world.schedule.soon(delay_max_ms, lambda: self.world.controllers.submit(command))

    def _is_in_sync(self, partition: PartitionRegistration, replica: int) -> bool:
        if replica in partition.isr:
            return self.world.schedule.now_ms - self._heard_ms.get(replica, 0) < _LAG_MS
        brokers = self.world.controllers.image(self.read).brokers
        needed = max(self.high_watermark, self._start)
        return self._ends.get(replica, -1) >= needed and brokers.is_active(replica)

    def _proposal(self, partition: PartitionRegistration, isr: list[int]) -> AlterPartitionRequest:
        topic = self.world.controllers.image(self.read).topics.by_name(TOPIC)
        assert topic is not None, "the topic of a known partition exists"
        wanted = PartitionData(
            partition_index=0,
            leader_epoch=partition.leader_epoch,
            partition_epoch=partition.partition_epoch,
            leader_recovery_state=0,
            new_isr_with_epochs=[
                BrokerState(broker_id=each, broker_epoch=self._epochs.get(each, -1)) for each in isr
            ],
        )
        topics = [TopicData(topic_id=topic.id, partitions=[wanted])]
        return AlterPartitionRequest(broker_id=self.id, broker_epoch=self.epoch, topics=topics)

    # Follower

    def _follow(self, partition: PartitionRegistration) -> None:
        leader = self.world.brokers[partition.leader]
        if not leader.alive or leader.epoch < 0 or leader.partition is None:
            return
        if (leader.id, partition.leader_epoch) != (leader.partition.leader, leader._leads):
            return
        shared = min(len(self.log), len(leader.log))
        same = next((at for at in range(shared) if self.log[at] != leader.log[at]), shared)
        del self.log[same:]
        leader.fetched(self)
        self.log += leader.log[same : same + self.world.random.randint(0, 5)]
        self.high_watermark = min(leader.high_watermark, len(self.log))
