"""Which group protocols the clients may use."""

from ottla.server.core.metadata.features import GROUP_VERSION, STREAMS_VERSION
from ottla.server.requests.context import RequestContext


def supports_consumer_protocol(context: RequestContext) -> bool:
    """Return whether the brokers assign partitions to consumers (KIP-848)."""
    return _supports("consumer", GROUP_VERSION, context)


def supports_streams_protocol(context: RequestContext) -> bool:
    """Return whether the brokers assign tasks to Kafka Streams applications (KIP-1071)."""
    return _supports("streams", STREAMS_VERSION, context)


def _supports(protocol: str, feature: str, context: RequestContext) -> bool:
    protocols = context.broker.groups.config.group_coordinator_rebalance_protocols
    return protocol in protocols and bool(context.image.features.get(feature))
