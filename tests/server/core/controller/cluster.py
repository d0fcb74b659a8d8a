"""An active controller with an in-memory log, for testing its decisions."""

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.broker_heartbeat_request import BrokerHeartbeatRequest
from ottla.protocol.wire.messages.broker_heartbeat_response import BrokerHeartbeatResponse
from ottla.protocol.wire.messages.broker_registration_request import (
    BrokerRegistrationRequest,
    Feature,
    Listener,
)
from ottla.protocol.wire.messages.broker_registration_response import BrokerRegistrationResponse
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.metadata_records import decode_metadata_record, encode_metadata_record
from ottla.server.core.controller.activation import Activate
from ottla.server.core.controller.brokers.heartbeats import BrokerHeartbeat
from ottla.server.core.controller.brokers.registration import RegisterBroker
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.machine import ControllerMachine
from ottla.server.core.controller.sessions import SoftState
from ottla.server.core.controller.settings import ControllerConfig, EffectiveConfig, Quorum
from ottla.server.core.controller.state import ControllerState, apply_all
from ottla.server.core.controller.topics.create_topics import CreateTopics
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.features import SUPPORTED
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.loader import LoadedMetadata
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.metadata.transactions import OpenTransaction
from ottla.server.core.state_machine.decision import Command, Event, Timer
from ottla.server.core.state_machine.now import Now

CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"
TICKET = Ticket(1)


class SeededEntropy:
    """Random numbers from a seed."""

    def __init__(self, seed: int = 0) -> None:
        self._random = Random(seed)

    def uuid(self) -> Uuid:
        return Uuid(b"\x01" + self._random.randbytes(15))

    def jitter(self) -> float:
        return 0.0

    def below(self, bound: int) -> int:
        return self._random.randrange(bound)


class FewConfigs:
    """Definitions of a few configurations."""

    lists = ("cleanup.policy",)
    known = ("cleanup.policy", "min.insync.replicas", "retention.ms", "unclean.leader.election.enable")

    def validate(
        self, resource: ConfigResource, configs: Mapping[str, str], existing: Mapping[str, str]
    ) -> None:
        del existing
        for name in configs:
            if resource.type is ConfigResourceType.TOPIC and name not in self.known:
                raise ApiError(ErrorCode.INVALID_CONFIG, f"Unknown topic config name: {name}")

    def is_list(self, type_: ConfigResourceType, name: str) -> bool:
        return type_ is ConfigResourceType.TOPIC and name in self.lists

    def default(self, type_: ConfigResourceType, name: str) -> str | None:
        return "delete" if name == "cleanup.policy" else None

    def effective_topic_configs(
        self, topic: Mapping[str, str], broker: Mapping[str, str], cluster: Mapping[str, str]
    ) -> Sequence[EffectiveConfig]:
        return [EffectiveConfig(name, topic.get(name), 1 if name in topic else 5) for name in self.known]


KAFKA_4_0 = metadata_version.parse_level("4.0")


def a_config(**changes: Any) -> ControllerConfig:
    config = ControllerConfig(
        node_id=3000,
        cluster_id=CLUSTER_ID,
        rules=FewConfigs(),
        quorum=lambda: Quorum((3000,)),
        num_partitions=1,
    )
    return config._replace(**changes)


def bootstrap(level: int = KAFKA_4_0, **features: int) -> list[MetadataRecord]:
    levels = {metadata_version.FEATURE: level} | {
        name.replace("_", "."): level for name, level in features.items()
    }
    return [
        MetadataRecord(FeatureLevelRecord(name=name, feature_level=level), 0)
        for name, level in levels.items()
    ]


class Cluster:
    """One active controller and its log. Time passes only in `pass_ms`."""

    def __init__(self, level: int = KAFKA_4_0, *, elr: bool = False, seed: int = 0, **settings: Any) -> None:
        self.state, self.soft = ControllerState(), SoftState()
        self.config, self.entropy = a_config(**settings), SeededEntropy(seed)
        self.mono_ms = 1_000
        self.log: list[MetadataRecord] = []
        self.timers: dict[Any, Timer] = {}
        self.responses: dict[int, Any] = {}
        """The last response by ticket."""
        features = {"eligible_leader_replicas_version": 1} if elr else {}
        self.run(Activate(bootstrap(level, **features)))

    @property
    def image(self) -> MetadataImage:
        return self.state.image

    def decide(
        self, command: Command[ControllerContext, Any] | Event[ControllerContext], ticket: Ticket = TICKET
    ) -> ControllerContext:
        """Return the decision without applying it."""
        now = Now(self.mono_ms, self.mono_ms + 1_700_000_000_000)
        return ControllerMachine(self.entropy, self.config).decide(
            self.state, self.soft, command, ticket, now
        )

    def run(
        self, command: Command[ControllerContext, Any] | Event[ControllerContext], ticket: Ticket = TICKET
    ) -> Any:
        """Apply the decision, with encoded and decoded records. Return the response, or None for events."""
        decision = self.decide(command, ticket)
        for record in decision.records:
            self.state = apply_all(self.state, [_through_bytes(record)])
        self.log += decision.records
        self.soft = decision.soft
        self.responses.update(decision.responses)
        for key, timer in decision.timers.items():
            if timer is None:
                self.timers.pop(key, None)
            else:
                self.timers[key] = timer
        return decision.responses[0].response if decision.responses else None

    def pass_ms(self, duration_ms: int) -> None:
        """Let time pass. Timers fire in order."""
        end_ms = self.mono_ms + duration_ms
        while self.timers:
            key = min(self.timers, key=lambda key: (self.timers[key].deadline_ms, str(key)))
            if self.timers[key].deadline_ms > end_ms:
                break
            timer = self.timers.pop(key)
            self.mono_ms = max(self.mono_ms, timer.deadline_ms)
            self.run(timer.event)
        self.mono_ms = end_ms

    # Brokers

    def register(self, broker_id: int, *, version: int = 4, **changes: Any) -> BrokerRegistrationResponse:
        response = self.run(RegisterBroker(a_registration(broker_id, **changes), version))
        assert isinstance(response, BrokerRegistrationResponse)
        return response

    def heartbeat(self, broker_id: int, **changes: Any) -> BrokerHeartbeatResponse:
        broker = self.image.brokers.get(broker_id)
        fields: dict[str, Any] = {
            "broker_id": broker_id,
            "broker_epoch": broker.epoch if broker else -1,
            "current_metadata_offset": self.state.next_offset - 1,
        }
        response = self.run(BrokerHeartbeat(BrokerHeartbeatRequest(**(fields | changes))))
        assert isinstance(response, BrokerHeartbeatResponse)
        return response

    def start_brokers(self, *broker_ids: int, **changes: Any) -> "Cluster":
        """Register and unfence brokers."""
        for broker_id in broker_ids:
            assert self.register(broker_id, **changes).error_code == 0
            assert not self.heartbeat(broker_id).is_fenced
        return self

    # Topics

    def create_topic(self, name: str, assignments: Sequence[Sequence[int]] = (), **configs: str) -> Uuid:
        """Create a topic with one partition per assignment, and return its id."""
        topic = a_topic(name, assignments, **configs)
        response = self.run(CreateTopics(CreateTopicsRequest(topics=[topic]), frozenset()))
        assert response.topics[0].error_code == 0, response
        return Uuid(response.topics[0].topic_id)


def begun(state: ControllerState, next_offset: int) -> ControllerState:
    """Return the state of a controller that becomes active when the log ends at `next_offset`."""
    opened = state.transaction
    before = None if opened is None else OpenTransaction(opened.offset, opened.before.image)
    return ControllerState.of(LoadedMetadata(state.image, before), next_offset)


def a_registration(broker_id: int, **changes: Any) -> BrokerRegistrationRequest:
    fields: dict[str, Any] = {
        "broker_id": broker_id,
        "cluster_id": CLUSTER_ID,
        "incarnation_id": incarnation(broker_id),
        "listeners": [Listener(name="PLAINTEXT", host=f"broker-{broker_id}", port=9092)],
        "features": [
            Feature(name=name, min_supported_version=low, max_supported_version=high)
            for name, (low, high) in SUPPORTED.items()
        ],
        "rack": None,
        "log_dirs": [directory(broker_id)],
    }
    return BrokerRegistrationRequest(**(fields | changes))


def a_topic(name: str, assignments: Sequence[Sequence[int]] = (), **configs: str) -> CreatableTopic:
    return CreatableTopic(
        name=name,
        num_partitions=-1,
        replication_factor=-1,
        assignments=[
            CreatableReplicaAssignment(partition_index=index, broker_ids=list(brokers))
            for index, brokers in enumerate(assignments)
        ],
        configs=[
            CreatableTopicConfig(name=name.replace("_", "."), value=value) for name, value in configs.items()
        ],
    )


def incarnation(broker_id: int, number: int = 0) -> Uuid:
    return Uuid(bytes([7, number]) + bytes(12) + broker_id.to_bytes(2, "big"))


def directory(broker_id: int, number: int = 0) -> Uuid:
    return Uuid(bytes([9, number]) + bytes(12) + broker_id.to_bytes(2, "big"))


def _through_bytes(record: MetadataRecord) -> MetadataRecord:
    message, version = decode_metadata_record(encode_metadata_record(*record))
    return MetadataRecord(message, version)
