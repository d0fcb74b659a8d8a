"""Reads the brokers' configuration, and finds settings that the cluster is too small to satisfy."""

import asyncio
from collections.abc import Iterator, Sequence
from typing import Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.admin.permissions import cluster_permissions
from ottla.config.quorum_addresses import QUORUM_BOOTSTRAP_SERVERS
from ottla.overview.brokers import FAILURES, call_once, call_or_none
from ottla.overview.cluster.state import ClusterState, Setup
from ottla.overview.explanations.explanation import command
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.text import Text
from ottla.protocol.authorization import Operation
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC

_ROLES: Final = "process.roles"
_FACTOR_SETTINGS: Final = {
    GROUP_METADATA_TOPIC: "offsets.topic.replication.factor",
    TRANSACTION_STATE_TOPIC: "transaction.state.log.replication.factor",
}


async def fetch_setup(cluster: Cluster, state: ClusterState) -> Setup:
    """Read the settings from each responding broker. Raises ApiError or CallTimedOut."""
    topics = (await cluster.refresh(list(_FACTOR_SETTINGS))).topics
    missing = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    errors = {name: topics[name].error if name in topics else missing for name in _FACTOR_SETTINGS}
    by_broker = await _settings_by_broker(cluster, state.responding)
    return Setup(
        settings={broker: settings or {} for broker, settings in by_broker.items()},
        silent=[broker for broker, settings in by_broker.items() if settings is None],
        missing_topics=frozenset(name for name, error in errors.items() if error == missing),
        has_hidden_topics=errors[GROUP_METADATA_TOPIC] == ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    )


async def _settings_by_broker(cluster: Cluster, brokers: Sequence[int]) -> dict[int, dict[str, str] | None]:
    """Read each broker's settings, if the user has permission.

    The permission is checked first, because brokers log every denied request and the console polls every few
    seconds.
    """
    permitted = await call_or_none(cluster, cluster_permissions())
    if permitted is not None and Operation.DESCRIBE_CONFIGS not in permitted:
        return {broker: {} for broker in brokers}
    settings = await asyncio.gather(*(_settings(cluster, broker) for broker in brokers))
    return dict(zip(brokers, settings, strict=True))


async def _settings(cluster: Cluster, broker: int) -> dict[str, str] | None:
    """Return a broker's settings: an empty dict if it rejects the request, or None if it times out."""
    resource = ConfigResource(ConfigResourceType.BROKER, str(broker))
    call = describe_configs([resource], names=[_ROLES, *_FACTOR_SETTINGS.values(), QUORUM_BOOTSTRAP_SERVERS])
    try:
        configs = await call_once(cluster, call)
    except CallTimedOut:
        return None
    except FAILURES:
        return {}
    return {entry.name: entry.value for entry in configs.get(resource, ()) if entry.value}


def setup_findings(state: ClusterState) -> Iterator[Finding]:
    """Yield findings if the cluster has fewer brokers or voters than it was configured for."""
    for broker in state.setup.silent:
        problem = Text("Broker {id} did not report its settings in time.", id=broker)
        yield Finding(
            Severity.UNKNOWN, problem, Suggestion(Text("If this persists, check its load and its log."))
        )

    yield from _coordinator_topics(state)
    if state.has_active_controller and len(state.controllers) == 1 and _expects_more_voters(state):
        yield Finding(
            Severity.WARNING,
            Text(
                "Only controller {id} is a voter, so no other controller can take over.",
                id=state.controllers[0].id,
            ),
            Suggestion(
                Text(
                    "Start the other controllers, and make them voters with add-controller. To see the "
                    "quorum:"
                ),
                command("metadata-quorum", state.bootstrap, "describe", "--status"),
            ),
        )


def _coordinator_topics(state: ClusterState) -> Iterator[Finding]:
    brokers = Text("{n} broker|{n} brokers", n=len(state.brokers))
    if factor := _impossible_factor(state, GROUP_METADATA_TOPIC):
        yield Finding(
            Severity.CRITICAL,
            Text(
                "Consumer groups are unavailable: __consumer_offsets can't be created with {factor} "
                "replicas on {brokers}.",
                factor=factor,
                brokers=brokers,
            ),
            Suggestion(
                Text(
                    "Add brokers. Or lower offsets.topic.replication.factor, and for transactions also "
                    "transaction.state.log.replication.factor and transaction.state.log.min.isr, and restart."
                )
            ),
        )
    elif factor := _impossible_factor(state, TRANSACTION_STATE_TOPIC):
        yield Finding(
            Severity.INFO,  # many small clusters keep the default, and never use transactions
            Text(
                "Transactions are unavailable: __transaction_state can't be created with {factor} replicas "
                "on {brokers}.",
                factor=factor,
                brokers=brokers,
            ),
            Suggestion(
                Text(
                    "If you need transactions, add brokers. Or lower "
                    "transaction.state.log.replication.factor and transaction.state.log.min.isr, and restart."
                )
            ),
        )


def _impossible_factor(state: ClusterState, topic: str) -> int | None:
    """Return a coordinator topic's replication factor if it is too high for the topic to be created.

    Return None if the topic already exists, or if there are enough brokers.
    """
    factors = [int(settings.get(_FACTOR_SETTINGS[topic], 0)) for settings in state.setup.settings.values()]
    factor = min(factors, default=0)  # any broker can create the topic
    return factor if topic in state.setup.missing_topics and factor > len(state.brokers) else None


def _expects_more_voters(state: ClusterState) -> bool:
    """Return whether there seems to be another controller besides the only voter.

    This has to be inferred, because brokers don't keep a list of controllers.
    """
    (voter,) = state.controllers
    return bool(state.unlisted_observers) or any(
        ("controller" in settings.get(_ROLES, "") and broker != voter.id)
        or len(settings.get(QUORUM_BOOTSTRAP_SERVERS, "").split(",")) > 1
        for broker, settings in state.setup.settings.items()
    )
