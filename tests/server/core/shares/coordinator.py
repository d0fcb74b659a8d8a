"""A share coordinator that runs in virtual time, without a node."""

from collections.abc import Hashable
from typing import Any

from ottla.protocol.ids import Ticket
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import (
    initialize_share_group_state_request,
    read_share_group_state_request,
    write_share_group_state_request,
)
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.core.metadata.replay import apply
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.core.shares.coordinator.context import SharesContext
from ottla.server.core.shares.coordinator.initialize import InitializeState
from ottla.server.core.shares.coordinator.machine import ShareMachine
from ottla.server.core.shares.coordinator.read import ReadState
from ottla.server.core.shares.coordinator.records import decode_record
from ottla.server.core.shares.coordinator.state import ShareState
from ottla.server.core.shares.coordinator.upkeep import PruneLog
from ottla.server.core.shares.coordinator.write import WriteState
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.shares.record_state import StateBatch
from ottla.server.core.state_machine.decision import NO_TICKET, Timer
from ottla.server.core.state_machine.now import Now

TOPIC_ID = Uuid(bytes(15) + b"\x73")
KEY = SharePartitionKey("lab", TOPIC_ID, 0)
OTHER = SharePartitionKey("office", TOPIC_ID, 0)


class Coordinator:
    """One partition of `__share_group_state`."""

    def __init__(self, **config: int) -> None:
        self.machine = ShareMachine(ShareCoordinatorConfig(**config), _image())
        self.log: list[tuple[bytes, bytes | None]] = []
        self.log_start = 0
        self.now_ms = 0
        self.state = ShareState()
        self._load()

    def submit(self, command: Any) -> Any:
        """Return the response of a command, or None for an event."""
        ticket = Ticket(1) if hasattr(command, "refused") else NO_TICKET
        context = self.machine.decide(self.state, None, command, ticket, Now(self.now_ms, self.now_ms))
        self.log += [self.machine.encode(record) for record in context.records]
        self.state = self.machine.apply_all(self.state, context.records)
        self._take_over(context)
        return context.responses[0].response if context.responses else None

    def wait(self, duration_ms: int) -> None:
        """Advance the time, and fire the timers that are due."""
        end_ms = self.now_ms + duration_ms
        while due := [key for key, timer in self.timers.items() if timer.deadline_ms <= end_ms]:
            timer = self.timers.pop(min(due, key=lambda key: self.timers[key].deadline_ms))
            self.now_ms = max(self.now_ms, timer.deadline_ms)
            self.submit(timer.event)
        self.now_ms = end_ms

    def fail_over(self) -> None:
        """Replace the coordinator by one that has only replayed the log."""
        before = self.state
        self._load()
        assert self.state == before

    @property
    def values(self) -> list[Message | None]:
        """The values of all records in the log."""
        return [decode_record(*record).value for record in self.log]

    def _load(self) -> None:
        self.state = self.machine.initial_state(self.log_start)
        for offset, (key, value) in list(enumerate(self.log))[self.log_start :]:
            self.state = self.machine.replay(self.state, key, value, offset, -1, 0)
        self.timers: dict[Hashable, Timer] = {}
        self._take_over(self.machine.start(self.state, Now(self.now_ms, self.now_ms)))

    def _take_over(self, context: SharesContext) -> None:
        for effect in context.effects:
            assert isinstance(effect, PruneLog)
            self.log_start = effect.offset
        for key, timer in context.timers.items():
            assert timer is not None
            self.timers[key] = timer

    # What brokers do

    def initialize(self, start_offset: int = 0, state_epoch: int = 1, key: SharePartitionKey = KEY) -> Any:
        data = initialize_share_group_state_request.PartitionData(
            state_epoch=state_epoch, start_offset=start_offset
        )
        return self.submit(InitializeState(key, data))

    def read(self, leader_epoch: int = 1, key: SharePartitionKey = KEY) -> Any:
        return self.submit(
            ReadState(key, read_share_group_state_request.PartitionData(leader_epoch=leader_epoch))
        )

    def store(
        self, *batches: StateBatch, start_offset: int = 0, leader_epoch: int = 1, state_epoch: int = 1
    ) -> Any:
        data = write_share_group_state_request.PartitionData(
            state_epoch=state_epoch,
            leader_epoch=leader_epoch,
            start_offset=start_offset,
            state_batches=[
                write_share_group_state_request.StateBatch(
                    first_offset=first, last_offset=last, delivery_state=state, delivery_count=delivery_count
                )
                for first, last, state, delivery_count in batches
            ],
        )
        return self.submit(WriteState(KEY, data))


def _image() -> MetadataImage:
    image = apply(EMPTY, TopicRecord(name="results", topic_id=TOPIC_ID))
    return apply(image, PartitionRecord(partition_id=0, topic_id=TOPIC_ID, replicas=[1], isr=[1], leader=1))
