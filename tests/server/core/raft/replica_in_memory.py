"""A replica that applies its effects in memory, without a disk or network."""

from collections.abc import Sequence
from typing import Any

from ottla.protocol.ids import Ticket
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import METADATA_TOPIC_ID, Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import begin_quorum_epoch_request as begin_messages
from ottla.protocol.wire.messages import vote_response as vote_messages
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic, ReplicaState
from ottla.protocol.wire.messages.fetch_response import (
    FetchableTopicResponse,
    FetchResponse,
    LeaderIdAndEpoch,
    PartitionData,
)
from ottla.protocol.wire.messages.vote_request import VoteRequest
from ottla.protocol.wire.messages.vote_response import VoteResponse
from ottla.server.core.raft.batches import BatchView, PreparedBatch, data_batch, read_batches
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.control_records import apply_control_records
from ottla.server.core.raft.core import RaftCore
from ottla.server.core.raft.effects import (
    Append,
    Effect,
    PersistCatchingUp,
    PersistQuorumState,
    Respond,
    RespondFromLog,
    RespondFromSnapshot,
    Send,
    SyncLog,
    TruncateTo,
)
from ottla.server.core.raft.events import (
    Event,
    Fsynced,
    Proposed,
    RequestReceived,
    ResponseReceived,
    Started,
    Ticked,
)
from ottla.server.core.raft.log_view import LogView
from ottla.server.core.raft.replica import Identity
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.voter_history import VoterHistory
from ottla.server.core.raft.voters import SUPPORTED_KRAFT_VERSIONS, Address, Node, ReplicaKey, Voter, VoterSet
from ottla.server.core.state_machine.now import Now
from tests.server.core.raft.metadata_batches import metadata_batch

LISTENER = "CONTROLLER"
CLUSTER = "AAAAAAAAQACAAAAAAAAAAA"


class CountedEntropy:
    """An `Entropy` with predictable results."""

    def uuid(self) -> Uuid:
        return directory(99)

    def jitter(self) -> float:
        return 0.0

    def below(self, bound: int) -> int:
        return 0


def directory(node_id: int) -> Uuid:
    return Uuid(bytes(7) + b"\x7f" + bytes(7) + bytes([node_id]))


def address(node_id: int) -> Address:
    return Address(f"host{node_id}", 9093)


def identity(node_id: int, voter_ids: Sequence[int], *, can_become_voter: bool = True) -> Identity:
    return Identity(
        key=ReplicaKey(node_id, directory(node_id)),
        cluster_id=CLUSTER,
        listener=LISTENER,
        endpoints={LISTENER: address(node_id)},
        bootstrap_servers=tuple(Node(-2 - at, *address(voter)) for at, voter in enumerate(voter_ids)),
        can_become_voter=can_become_voter,
    )


def static_voters(*node_ids: int) -> VoterSet:
    return VoterSet.static(LISTENER, {node_id: address(node_id) for node_id in node_ids})


def dynamic_voters(*node_ids: int) -> VoterSet:
    return VoterSet.of(
        *(
            Voter(ReplicaKey(node, directory(node)), {LISTENER: address(node)}, SUPPORTED_KRAFT_VERSIONS)
            for node in node_ids
        )
    )


def records(*values: str) -> PreparedBatch:
    return data_batch([value.encode() for value in values], 1_000)


class ReplicaInMemory:
    """A `RaftCore` with its log in memory. Stores all effects in order."""

    def __init__(
        self,
        node_id: int = 1,
        voter_ids: Sequence[int] = (1,),
        config: QuorumConfig | None = None,
        *,
        dynamic: bool = False,
        is_cautious: bool = False,
    ) -> None:
        """With `dynamic`, the voters are in the 0-0 snapshot, and kraft.version is 1.

        Most tests use an empty log only for brevity, so the rules of `empty_voter` need `is_cautious`.
        """
        self.is_cautious = is_cautious
        self.is_catching_up = False
        self.node_id, self.voter_ids, self.dynamic = node_id, voter_ids, dynamic
        self.config = config or QuorumConfig(append_linger_ms=0)
        self.now_ms = 0
        self.batches: list[BatchView] = []
        self.quorum_state: bytes | None = None
        self.syncs_at_once = True
        self.tickets = 0
        self.core = self._core()

    def start(self) -> list[Effect]:
        effects = self.step(Started())
        if not self.is_cautious:
            self.core.replica.empty_voter = None
        return effects

    def restart(self) -> list[Effect]:
        """Return the replica after a restart without data loss."""
        self.core = self._core()
        return self.start()

    def step(self, event: Event, at_ms: int | None = None) -> list[Effect]:
        """Pass `event` to the core. Syncs complete in the same step unless `syncs_at_once` is False."""
        self.now_ms = self.now_ms if at_ms is None else at_ms
        effects = self.core.step(event, Now(self.now_ms, 1_000_000 + self.now_ms))
        for effect in effects:
            self._carry_out(effect)
        if self.syncs_at_once and any(isinstance(effect, SyncLog) for effect in effects):
            effects = effects + self.step(Fsynced())
        return effects

    def propose(self, *content: Message) -> list[Effect]:
        """Propose metadata records in version 0, as the controller of the current epoch."""
        batch = metadata_batch([(record, 0) for record in content], 1_000)
        return self.step(Proposed(self.ticket(), self.core.epoch, (batch,)))

    def ask(self, request: Message, version: int | None = None) -> list[Effect]:
        """Receive a request, by default in its highest version."""
        version = type(request).VERSIONS[1] if version is None else version
        return self.step(RequestReceived(self.ticket(), LISTENER, version, request))

    def response_to(self, request: Message, version: int | None = None) -> Any:
        """Return the response to `request`, which must be immediate."""
        responses = [
            effect.response
            for effect in self.ask(request, version)
            if isinstance(effect, Respond | RespondFromLog | RespondFromSnapshot)
        ]
        assert len(responses) == 1, "a request is answered once"
        return responses[0]

    def respond(self, send: Send, response: Message) -> list[Effect]:
        return self.step(ResponseReceived(send.correlation_id, response))

    def ticket(self) -> Ticket:
        self.tickets += 1
        return Ticket(self.tickets)

    def _carry_out(self, effect: Effect) -> None:
        match effect:
            case PersistQuorumState(content):
                self.quorum_state = content
            case PersistCatchingUp(is_catching_up):
                self.is_catching_up = is_catching_up
            case Append():
                self.batches.extend(read_batches(effect.data))
            case TruncateTo(offset):
                self.batches = [batch for batch in self.batches if batch.end_offset <= offset]
            case _:
                pass

    def _core(self) -> RaftCore:
        history = VoterHistory(VoterSet.of() if self.dynamic else static_voters(*self.voter_ids))
        if self.dynamic and self.node_id in self.voter_ids:
            history.voter_sets.add(-1, dynamic_voters(*self.voter_ids))
            history.kraft_versions.add(-1, 1)
        epochs: list[tuple[int, int]] = []
        for batch in self.batches:
            if not epochs or epochs[-1][0] != batch.epoch:
                epochs.append((batch.epoch, batch.base_offset))
            if batch.is_control:
                apply_control_records(history, batch)
        end = self.batches[-1].end_offset if self.batches else 0
        return RaftCore(
            identity(self.node_id, self.voter_ids),
            self.config,
            CountedEntropy(),
            LogView.recovered(0, end, epochs, {}),
            history,
            self.quorum_state,
            was_catching_up=self.is_catching_up,
        )


def sent(effects: Sequence[Effect], kind: type[Message]) -> list[Send]:
    """Return the sent requests of one type in order."""
    return [effect for effect in effects if isinstance(effect, Send) and isinstance(effect.request, kind)]


def only_partition(message: Any) -> Any:
    """Return the partition in a request or response."""
    return message.topics[0].partitions[0]


def vote_response(epoch: int, *, granted: bool) -> VoteResponse:
    partition = vote_messages.PartitionData(leader_id=-1, leader_epoch=epoch, vote_granted=granted)
    topic = vote_messages.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])
    return VoteResponse(topics=[topic])


def a_leader(
    node_id: int = 1, voter_ids: Sequence[int] = (1, 2, 3), *, dynamic: bool = False
) -> ReplicaInMemory:
    """Return the leader of epoch 1. Its LeaderChange record is synced, but no voter has fetched it yet."""
    replica = ReplicaInMemory(node_id, voter_ids, dynamic=dynamic)
    replica.start()
    asked = replica.step(Ticked(), at_ms=1_000)
    for _ in range(2):
        requests = sent(asked, VoteRequest)
        epoch = only_partition(requests[0].request).replica_epoch
        asked = [
            effect
            for send in requests
            for effect in replica.respond(send, vote_response(epoch, granted=True))
        ]
    assert isinstance(replica.core.replica.state, Leader)
    return replica


def fetch_request(
    replica_id: int,
    offset: int,
    *,
    last_epoch: int = 0,
    epoch: int = 1,
    max_wait_ms: int = 500,
    high_watermark: int = -1,
) -> FetchRequest:
    """Return the fetch request of a voter."""
    partition = FetchPartition(
        current_leader_epoch=epoch,
        fetch_offset=offset,
        last_fetched_epoch=last_epoch,
        replica_directory_id=directory(max(replica_id, 0)),
        high_watermark=high_watermark,
    )
    return FetchRequest(
        cluster_id=CLUSTER,
        replica_state=ReplicaState(replica_id=replica_id),
        max_wait_ms=max_wait_ms,
        topics=[FetchTopic(topic_id=METADATA_TOPIC_ID, partitions=[partition])],
    )


def fetch_response(
    leader_id: int = 2, epoch: int = 1, *, high_watermark: int = -1, records: bytes = b"", **partition: Any
) -> FetchResponse:
    """Return the fetch response of the leader of `epoch`."""
    told = PartitionData(
        high_watermark=high_watermark,
        records=records,
        current_leader=LeaderIdAndEpoch(leader_id=leader_id, leader_epoch=epoch),
        **partition,
    )
    topic = FetchableTopicResponse(topic_id=METADATA_TOPIC_ID, partitions=[told])
    return FetchResponse(responses=[topic])


def a_follower(leader_id: int = 2, epoch: int = 1, **settings: Any) -> tuple[ReplicaInMemory, Send]:
    """Return node 1 after BeginQuorumEpoch of its leader, and its first fetch."""
    replica = ReplicaInMemory(1, (1, 2, 3), QuorumConfig(append_linger_ms=0, **settings))
    replica.start()
    told = begin_messages.PartitionData(leader_id=leader_id, leader_epoch=epoch)
    topic = begin_messages.TopicData(topic_name=METADATA_TOPIC, partitions=[told])
    endpoint = begin_messages.LeaderEndpoint(name=LISTENER, host=f"host{leader_id}", port=9093)
    request = begin_messages.BeginQuorumEpochRequest(
        cluster_id=CLUSTER, topics=[topic], leader_endpoints=[endpoint]
    )
    (fetch,) = sent(replica.ask(request), FetchRequest)
    return replica, fetch
