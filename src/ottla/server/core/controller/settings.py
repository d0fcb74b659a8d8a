"""The controller's settings, and its interface to the config definitions."""

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, Protocol

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.server.core.metadata.delegation_tokens import TokenSecret
from ottla.server.core.metadata.features import SUPPORTED, VersionRange


class EffectiveConfig(NamedTuple):
    """The effective value of a topic setting. `source` is a Kafka ConfigSource id."""

    name: str
    value: str | None
    source: int
    is_sensitive: bool = False
    read_only: bool = False


class ConfigRules(Protocol):
    """The interface through which the controller looks up and validates config definitions."""

    def validate(
        self, resource: ConfigResource, configs: Mapping[str, str], existing: Mapping[str, str]
    ) -> None:
        """Raise ApiError if `configs` are not valid for the topic, group or client-metrics resource."""

    def is_list(self, type_: ConfigResourceType, name: str) -> bool:
        """Return whether the setting is a list, and therefore supports APPEND and SUBTRACT."""

    def default(self, type_: ConfigResourceType, name: str) -> str | None:
        """Return the setting's default value."""

    def effective_topic_configs(
        self, topic: Mapping[str, str], broker: Mapping[str, str], cluster: Mapping[str, str]
    ) -> Sequence[EffectiveConfig]:
        """Return a topic's effective settings, sorted by name.

        The result takes the topic, broker and cluster overrides into account.
        """


class Quorum(NamedTuple):
    """The parts of the Raft layer's state that the controller's decisions depend on."""

    voter_ids: tuple[int, ...]
    """The voters' node ids. Every voter must support a feature level before it can be finalized."""
    kraft_version: int = 0
    can_upgrade: bool = False
    """Whether the leader knows that all voters support the next kraft.version."""


class ControllerConfig(NamedTuple):
    """A controller's static settings. All durations are in milliseconds."""

    node_id: int
    cluster_id: str
    rules: ConfigRules
    quorum: Callable[[], Quorum]
    """Returns the current state of the quorum."""
    supported_features: Mapping[str, VersionRange] = SUPPORTED
    """The feature levels that may be finalized. Unlisted features support only level 0."""
    delete_topic_enable: bool = True
    default_replication_factor: int = -1
    """The configured value, or -1 to let the number of brokers decide."""
    num_partitions: int = 1
    min_insync_replicas: int = 1
    unclean_leader_election_enable: bool = False
    broker_session_timeout_ms: int = 9_000
    max_idle_interval_ms: int = 500
    """How often to write a NoOpRecord, or 0 to never write one (metadata.max.idle.interval.ms)."""
    auto_leader_rebalance_enable: bool = True
    leader_imbalance_check_interval_ms: int = 300_000
    unclean_leader_election_interval_ms: int = 300_000
    token_secret: TokenSecret | None = None
    """The key for delegation tokens, or None if delegation tokens are disabled."""
    delegation_token_max_lifetime_ms: int = 604_800_000
    delegation_token_expiry_time_ms: int = 86_400_000
    """How long a token stays valid before it must be renewed."""
    delegation_token_expiry_check_interval_ms: int = 3_600_000
