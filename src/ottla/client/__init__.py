"""Kafka clients for Python: producer, consumer and admin client, for asyncio and for plain code.

They work with Apache Kafka 4.0 and later, and with Ottla.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from ottla.client.admin import Admin as Admin
    from ottla.client.attempt import CallTimedOut as CallTimedOut
    from ottla.client.consumer import Consumer as Consumer
    from ottla.client.consuming.rebalance_listener import RebalanceListener as RebalanceListener
    from ottla.client.core.consumer.fetcher import NoOffsetForPartition as NoOffsetForPartition
    from ottla.client.core.consumer.fetcher import OffsetOutOfRange as OffsetOutOfRange
    from ottla.client.core.consumer.record import ConsumerRecord as ConsumerRecord
    from ottla.client.core.consumer.share_session import Acknowledgement as Acknowledgement
    from ottla.client.core.producer.transactions import TransactionState as TransactionState
    from ottla.client.producer import Producer as Producer
    from ottla.client.producing.deliveries import EarlierRecordFailed as EarlierRecordFailed
    from ottla.client.producing.deliveries import RecordMetadata as RecordMetadata
    from ottla.client.serde import Serde as Serde
    from ottla.client.serde import nullable as nullable
    from ottla.client.share_consumer import ShareConsumer as ShareConsumer
    from ottla.client.topic import Topic as Topic
    from ottla.client.topic import UndecodableRecord as UndecodableRecord
    from ottla.net.channel import Disconnected as Disconnected
    from ottla.protocol.errors import ApiError as ApiError
    from ottla.protocol.errors import ErrorCode as ErrorCode
    from ottla.protocol.errors import KafkaError as KafkaError
    from ottla.protocol.ids import TopicPartition as TopicPartition

_MODULES = {
    "Acknowledgement": "ottla.client.core.consumer.share_session",
    "Admin": "ottla.client.admin",
    "ApiError": "ottla.protocol.errors",
    "CallTimedOut": "ottla.client.attempt",
    "Consumer": "ottla.client.consumer",
    "ConsumerRecord": "ottla.client.core.consumer.record",
    "Disconnected": "ottla.net.channel",
    "EarlierRecordFailed": "ottla.client.producing.deliveries",
    "ErrorCode": "ottla.protocol.errors",
    "KafkaError": "ottla.protocol.errors",
    "NoOffsetForPartition": "ottla.client.core.consumer.fetcher",
    "OffsetOutOfRange": "ottla.client.core.consumer.fetcher",
    "Producer": "ottla.client.producer",
    "RebalanceListener": "ottla.client.consuming.rebalance_listener",
    "RecordMetadata": "ottla.client.producing.deliveries",
    "Serde": "ottla.client.serde",
    "ShareConsumer": "ottla.client.share_consumer",
    "Topic": "ottla.client.topic",
    "TopicPartition": "ottla.protocol.ids",
    "TransactionState": "ottla.client.core.producer.transactions",
    "UndecodableRecord": "ottla.client.topic",
    "nullable": "ottla.client.serde",
}
"""Where each name is defined. Its module is imported when the name is first used."""

__all__ = list(_MODULES)


def __getattr__(name: str) -> Any:
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(_MODULES[name]), name)


def __dir__() -> list[str]:
    return __all__
