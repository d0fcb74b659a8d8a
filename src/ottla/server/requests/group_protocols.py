"""Determines which group protocols clients may use."""

from ottla.server.core.metadata.features import GROUP_VERSION, STREAMS_VERSION
from ottla.server.requests.context import RequestContext


def supports_consumer_protocol(context: RequestContext) -> bool:
    """Return whether the consumer protocol, in which brokers assign partitions, is enabled (KIP-848)."""
    return _supports("consumer", GROUP_VERSION, context)


def supports_streams_protocol(context: RequestContext) -> bool:
    """Return whether the streams protocol, in which brokers assign tasks, is enabled (KIP-1071)."""
    return _supports("streams", STREAMS_VERSION, context)


def _supports(protocol: str, feature: str, context: RequestContext) -> bool:
    protocols = context.broker.groups.config.group_coordinator_rebalance_protocols
    return protocol in protocols and bool(context.image.features.get(feature))
