"""The active controller and its log, in simulated time. A successor inherits all committed records."""

from collections.abc import Callable, Hashable
from functools import partial
from typing import Any

from ottla.server.core.controller.activation import Activate
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.machine import ControllerMachine
from ottla.server.core.controller.sessions import SoftState
from ottla.server.core.controller.state import ControllerState, apply_all
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration
from ottla.server.core.state_machine.decision import Command, Event, Timer
from ottla.server.core.state_machine.now import Now
from tests.server.core.controller.cluster import TICKET, SeededEntropy, a_config, begun, bootstrap
from tests.support.seeded import Schedule, must

_COMMIT_MAX_MS = 30
SESSION_MS = 1_000


class Controllers:
    """Keeps the state of each offset."""

    def __init__(self, schedule: Schedule, check: Callable[[ControllerState], None], *, elr: bool) -> None:
        """`check` is called with the state after each decision."""
        self._schedule, self._check, self._elr = schedule, check, elr
        entropy = SeededEntropy(schedule.random.getrandbits(32))
        config = a_config(
            broker_session_timeout_ms=SESSION_MS,
            min_insync_replicas=2 if elr else 1,
            leader_imbalance_check_interval_ms=2_000,
        )
        self._machine = ControllerMachine(entropy, config)
        self.states, self.committed, self._epoch = [ControllerState()], 0, 0
        self._ends = [0]
        """Offsets at which decisions end. All records of a decision are in the log, or none."""
        self.fail_over()

    @property
    def state(self) -> ControllerState:
        """The state of the active controller."""
        return self.states[-1]

    def image(self, offset: int) -> MetadataImage:
        return self.states[offset].image

    def fail_over(self) -> None:
        """Make another controller active. Open commands get no response."""
        kept = self._schedule.random.choice([end for end in self._ends if end >= self.committed])
        self._ends = [kept]
        del self.states[kept + 1 :]
        self._epoch += 1
        self._soft, self._timers = SoftState(), dict[Hashable, Timer]()
        # The next offset is taken by the record of the new leader.
        self.states.append(begun(self.state, len(self.states)))
        features = {"eligible_leader_replicas_version": 1} if self._elr else {}
        self.submit(Activate(bootstrap(**features)))

    def submit(
        self,
        command: Command[ControllerContext, Any] | Event[ControllerContext],
        on_response: Callable[[Any], None] = lambda response: None,
    ) -> None:
        """Submit a command. `on_response` gets the response when all records up to it are committed."""
        before, now = self.state, Now(self._schedule.now_ms, self._schedule.now_ms)
        decision = self._machine.decide(before, self._soft, command, TICKET, now)
        for record in decision.records:
            self.states.append(apply_all(self.state, [record]))
        _check_decision(before.image, self.state.image)
        self._check(self.state)
        self._soft = decision.soft
        for key, timer in decision.timers.items():
            self._set_timer(key, timer)
        end, epoch = len(self.states) - 1, self._epoch
        self._ends.append(end)

        def commit() -> None:
            if self._epoch == epoch:
                self.committed = max(self.committed, end)
                for response in decision.responses:
                    on_response(response.response)

        self._schedule.soon(_COMMIT_MAX_MS, commit)

    def _set_timer(self, key: Hashable, timer: Timer | None) -> None:
        if timer is None:
            self._timers.pop(key, None)
            return
        self._timers[key] = timer
        self._schedule.after(timer.deadline_ms - self._schedule.now_ms, partial(self._fire, key, timer))

    def _fire(self, key: Hashable, timer: Timer) -> None:
        if self._timers.get(key) is timer:
            del self._timers[key]
            self.submit(timer.event)


def _check_decision(before: MetadataImage, after: MetadataImage) -> None:
    for topic in after.topics.sorted_by_name():
        known = before.topics.by_id(topic.id)
        for partition_id, partition in topic.sorted_partitions():
            _check_partition(after, partition)
            if known is not None:
                _check_change(known.partitions[partition_id], partition)


def _check_partition(image: MetadataImage, partition: PartitionRegistration) -> None:
    isr, leader = partition.isr, partition.leader
    must(set(isr) <= set(partition.replicas), "the ISR contains only replicas", partition)
    must(bool(isr) or image.features.elr_enabled, "the ISR is never empty", partition)
    if leader != NO_LEADER:
        must(leader in isr, "the leader is in the ISR", partition)
        must(image.brokers.is_active(leader), "the leader is not fenced or shutting down", partition)


def _check_change(before: PartitionRegistration, after: PartitionRegistration) -> None:
    if after.leader != before.leader:
        must(after.leader_epoch > before.leader_epoch, "a new leader has a higher epoch", before, after)
    if after != before:
        must(
            after.partition_epoch > before.partition_epoch,
            "each change increases the partition epoch",
            before,
            after,
        )
