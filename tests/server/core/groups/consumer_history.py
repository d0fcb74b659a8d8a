"""Random histories of a consumer group whose members use both protocols (KIP-848).

Consumers join, work, crash and switch protocols; topics grow; appends fail, responses are lost, and brokers
restart. After each step, the history checks that each partition is used by one member at a time and that
acknowledged commits aren't lost. At the end, every partition must be assigned.
"""

from dataclasses import dataclass, field
from random import Random
from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket, TopicIdPartition, TopicPartition
from ottla.protocol.member_epochs import JOINING, LEAVING, LEAVING_FOR_RESTART
from ottla.protocol.wire.messages.consumer_protocol_subscription import ConsumerProtocolSubscription
from ottla.protocol.wire.messages.consumer_protocol_subscription import TopicPartition as Owned
from ottla.server.core.groups.classic.leave import LeavingMember
from ottla.server.core.groups.classic.responses import Joined, Synced
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.consumer.heartbeat import HeartbeatResponse
from ottla.server.core.groups.consumer_protocol import decode_assignment, encode_assignment
from ottla.server.core.groups.types.classic import Protocol
from ottla.server.core.groups.types.consumer import ConsumerGroup
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups.consumers import heartbeat, join, topic_id, with_topics
from tests.server.core.groups.coordinator import FAILED, Coordinator
from tests.server.core.groups.members import beats, commits, fetches, joins, leaves, syncs

NOTHING = frozenset[int]()
_JOIN_AGAIN = (ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION)


def subscription(*owned: int) -> tuple[Protocol, ...]:
    """Return the metadata of a consumer with the classic protocol, which revokes only what it must."""
    message = ConsumerProtocolSubscription(
        topics=["t"], owned_partitions=[Owned(topic="t", partitions=list(owned))]
    )
    out = bytearray(b"\0\1")
    message.write(out, 1)
    return (Protocol("cooperative", bytes(out)),)


@dataclass
class Client:
    """A consumer with the behaviour of a client library."""

    name: str
    uses_classic: bool
    instance: str | None
    """Set for static members."""
    lives: int = 0
    member_id: str = ""
    epoch: int = 0
    """The member epoch or the generation."""
    owned: frozenset[int] = NOTHING
    is_fenced: bool = False
    """Whether the member was removed after it got its partitions. Kafka's clients notice this later."""
    step: str = "join"
    """The next step: join, sync or work. Only the classic protocol has sync."""
    has_id: bool = False
    """Whether the coordinator has given a classic consumer its id."""
    leads: tuple[str, ...] = ()
    """Members of the generation, for the leader of a classic group."""
    waits_for: Ticket | None = None
    commit: tuple[int, int] | None = None
    """Partition and offset if the last request was a commit."""
    has_lost_response: bool = False
    """Whether the next heartbeat repeats all fields, so that the coordinator repeats the assignment."""

    def begin_anew(self) -> None:
        self.lives += 1
        self.member_id, self.epoch, self.owned = f"{self.name}-{self.lives}", 0, NOTHING
        self.step, self.leads, self.waits_for, self.commit = "join", (), None, None
        self.has_id = False


@dataclass
class ConsumerHistory:
    seed: int
    chance: Random = field(init=False)
    coordinator: Coordinator = field(init=False)
    clients: list[Client] = field(init=False)
    partitions: int = 4
    committed: dict[int, int] = field(default_factory=dict)
    """Last acknowledged commit by partition."""
    failing: bool = True
    changes: int = 0
    """How often a member got other partitions."""
    upgrades: int = 0
    """How often the group was a consumer group with members of both protocols."""

    def __post_init__(self) -> None:
        self.chance = Random(self.seed)
        config = GroupsConfig(group_initial_rebalance_delay_ms=0)
        self.coordinator = Coordinator(config, image=with_topics(t=self.partitions))
        has_classic = self.chance.random() < 0.5
        self.clients = [
            Client(
                f"c{at}",
                has_classic and self.chance.random() < 0.5,
                f"i{at}" if self.chance.random() < 0.3 else None,
            )
            for at in range(self.chance.randint(1, 5))
        ]
        for client in self.clients:
            client.begin_anew()

    def run(self, steps: int) -> None:
        for _ in range(steps):
            self._one()
        self.failing = False
        self._settle()

    def _one(self) -> None:
        draw, client = self.chance.random(), self.chance.choice(self.clients)
        if draw < 0.02:
            self._restart()
        elif draw < 0.2:
            self.coordinator.advance(self.chance.choice((1, 500, 2_000, 10_000, 30_000)), self._fails)
        elif draw < 0.22:
            self.partitions += 1
            self.coordinator.image = with_topics(self.coordinator.image, t=self.partitions)
        elif draw < 0.25:
            client.begin_anew()  # it crashed
        elif draw < 0.27:
            client.begin_anew()
            client.uses_classic = not client.uses_classic
        elif draw < 0.3:
            client.waits_for = None  # its connection was lost, so it repeats the request
        else:
            self._send(client)
        self._receive()
        self._check()

    def _fails(self) -> bool:
        return self.failing and self.chance.random() < 0.1

    def _restart(self) -> None:
        self.coordinator = self.coordinator.reload()
        for client in self.clients:
            client.waits_for = None

    # Requests

    def _send(self, client: Client) -> None:
        if client.waits_for is None:
            client.commit = None
            request = self._classic_request(client) if client.uses_classic else self._request(client)
            group = self.coordinator.find_group()
            (client.waits_for,) = self.coordinator.submit_batch([request], self._fails())
            client.has_lost_response = not (client.uses_classic or client.commit) and self._fails()
            if client.commit and self.coordinator.responses.get(client.waits_for) == (ErrorCode.NONE,):
                assert group is not None, "members commit to an existing group"
                assert client.member_id in group.members, "only members commit"
            if client.has_lost_response:
                client.waits_for = None

    def _request(self, client: Client) -> Any:
        if client.step == "join":
            return join(client.member_id, instance_id=client.instance)
        owned = frozenset([TopicIdPartition(topic_id("t"), index) for index in client.owned])
        if client.has_lost_response:
            complete = join(client.member_id, instance_id=client.instance)
            return complete._replace(member_epoch=client.epoch, owned=owned)
        draw = self.chance.random()
        if self.failing and draw < 0.04:
            epoch = LEAVING if client.instance is None else self.chance.choice((LEAVING, LEAVING_FOR_RESTART))
            return heartbeat(client.member_id, epoch, instance_id=client.instance)
        if self.failing and draw < 0.3 and client.owned:
            return self._commit(client)
        if draw < 0.6:
            return heartbeat(client.member_id, client.epoch, instance_id=client.instance)
        return heartbeat(client.member_id, client.epoch, owned, instance_id=client.instance)

    def _classic_request(self, client: Client) -> Any:
        if client.step == "join":
            protocols = subscription(*sorted(client.owned))
            member_id = client.member_id if client.has_id else ""
            return joins(member_id, fresh=client.member_id, protocols=protocols, instance=client.instance)
        if client.step == "sync":
            return syncs(
                client.member_id,
                client.epoch,
                self._assignments(client),
                protocol=None,
                instance=client.instance,
            )
        draw = self.chance.random()
        if self.failing and draw < 0.04:
            return leaves(LeavingMember(client.member_id, client.instance))
        if self.failing and draw < 0.3 and client.owned:
            return self._commit(client)
        return beats(client.member_id, client.epoch, instance=client.instance)

    def _assignments(self, leader: Client) -> dict[str, bytes]:
        return {
            member: encode_assignment(
                [TopicPartition("t", index) for index in range(at, self.partitions, len(leader.leads))],
                subscription()[0].metadata,
            )
            for at, member in enumerate(leader.leads)
        }

    def _commit(self, client: Client) -> Any:
        partition = self.chance.choice(sorted(client.owned))
        client.commit = partition, self.committed.get(partition, 0) + 1
        return commits(
            client.commit[1],
            partition=partition,
            member_id=client.member_id,
            generation=client.epoch,
            instance=client.instance,
            topic_id=topic_id("t"),
        )

    # Responses

    def _receive(self) -> None:
        for client in self.clients:
            if client.waits_for is not None and client.waits_for in self.coordinator.responses:
                response = self.coordinator.responses[client.waits_for]
                client.waits_for = None
                self._react(client, response)

    def _react(self, client: Client, response: Any) -> None:
        match response:
            case HeartbeatResponse():
                self._on_heartbeat(client, response)
            case Joined(error=ErrorCode.NONE):
                client.member_id, client.has_id = response.member_id, True
                client.epoch, client.step = response.generation, "sync"
                client.leads = tuple(member.id for member in response.members)
            case Synced(error=ErrorCode.NONE):
                self._own(
                    client, frozenset(index for _, index in decode_assignment(response.assignment).partitions)
                )
                client.step = "work"
            case (ErrorCode.NONE,) if client.commit is not None:
                self.committed[client.commit[0]] = client.commit[1]
            case Joined() | Synced() | CommandRefused():
                self._on_error(client, response.error)
            case (_,):
                client.begin_anew()  # it has left
            case ErrorCode():
                self._on_error(client, response)
            case _:
                assert response == FAILED, response

    def _on_heartbeat(self, client: Client, response: HeartbeatResponse) -> None:
        if response.member_epoch < JOINING:
            client.begin_anew()
            return
        client.epoch, client.step = response.member_epoch, "work"
        if response.assignment is not None:
            self._own(client, frozenset(index for _, index in response.assignment))

    def _own(self, client: Client, partitions: frozenset[int]) -> None:
        self.changes += partitions != client.owned
        client.owned, client.is_fenced = partitions, False

    def _on_error(self, client: Client, error: ErrorCode) -> None:
        if error is ErrorCode.MEMBER_ID_REQUIRED:
            client.has_id = True
        elif client.uses_classic and error in _JOIN_AGAIN:
            client.step = "join"
        elif error not in (ErrorCode.NONE, ErrorCode.STALE_MEMBER_EPOCH):
            client.begin_anew()

    # Invariants

    def _check(self) -> None:
        group = self.coordinator.state.groups.get("g")
        if not isinstance(group, ConsumerGroup):
            return
        self.upgrades += 0 < group.classic_members < len(group.members)
        owners: dict[int, str] = {}
        for client in self.clients:
            client.is_fenced |= client.member_id not in group.members
            for partition in NOTHING if client.is_fenced else client.owned:
                other = owners.setdefault(partition, client.member_id)
                assert other == client.member_id, f"{other} and {client.member_id} use {partition}"

    def _check_commits(self) -> None:
        requested = [("t", partition) for partition in range(self.partitions)]
        for fetched in self.coordinator.ask(fetches(*requested, topic_id=topic_id("t"))):
            assert fetched.offset == self.committed.get(fetched.partition, -1), "a commit was lost"

    def _settle(self) -> None:
        for beat in range(40):
            for client in self.clients:
                if beat == 10 and client.uses_classic and client.step == "work":
                    client.step = "join"  # as the leader does, which checks for new partitions
                self._send(client)
                self._receive()
                self._check()
            self.coordinator.advance(2_000)
            self._receive()
        owned = sorted(partition for client in self.clients for partition in client.owned)
        assert owned == list(range(self.partitions)), f"the members have {owned}"
        self._check_commits()
