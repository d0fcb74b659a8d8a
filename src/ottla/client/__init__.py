"""Kafka clients for Python: a producer, a consumer and an admin client.

The clients work with Ottla, and with Apache Kafka 4.0 and later. The classes in this package use asyncio. For
synchronous code, use their counterparts in `ottla.client.blocking`.

Start with `Producer` to write records, `Consumer` to read them, and `Admin` to manage a cluster. A `Topic`
adds key and value types to a topic name, `ShareConsumer` reads a topic as a work queue, and `Supervisor` runs
several consumers as one service.
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ottla.client.admin import Admin as Admin
    from ottla.client.configuring.properties import environment_properties as environment_properties
    from ottla.client.connecting.attempt import CallTimedOut as CallTimedOut
    from ottla.client.consumer import Consumer as Consumer
    from ottla.client.consuming.rebalance_listener import RebalanceListener as RebalanceListener
    from ottla.client.core.consumer.fetcher import LogTruncation as LogTruncation
    from ottla.client.core.consumer.fetcher import NoOffsetForPartition as NoOffsetForPartition
    from ottla.client.core.consumer.fetcher import OffsetOutOfRange as OffsetOutOfRange
    from ottla.client.core.consumer.record import ConsumerRecord as ConsumerRecord
    from ottla.client.core.consumer.share_session import Acknowledgement as Acknowledgement
    from ottla.client.core.failure_policy import HandlerTimedOut as HandlerTimedOut
    from ottla.client.core.health import Health as Health
    from ottla.client.core.health import WaitingRecord as WaitingRecord
    from ottla.client.core.outages import is_connection_error as is_connection_error
    from ottla.client.core.producer.transactions import ConsumerGroupMetadata as ConsumerGroupMetadata
    from ottla.client.core.producer.transactions import TransactionState as TransactionState
    from ottla.client.core.restored_cluster import ClusterRestored as ClusterRestored
    from ottla.client.producer import Producer as Producer
    from ottla.client.producing.deliveries import EarlierRecordFailed as EarlierRecordFailed
    from ottla.client.producing.deliveries import RecordMetadata as RecordMetadata
    from ottla.client.serdes.serde import Double as Double
    from ottla.client.serdes.serde import Integer as Integer
    from ottla.client.serdes.serde import Long as Long
    from ottla.client.serdes.serde import RegistryError as RegistryError
    from ottla.client.serdes.serde import Serde as Serde
    from ottla.client.serdes.serde import nullable as nullable
    from ottla.client.share_consumer import ShareConsumer as ShareConsumer
    from ottla.client.supervisor import Supervisor as Supervisor
    from ottla.client.topic import Topic as Topic
    from ottla.client.topic import UndecodableRecord as UndecodableRecord
    from ottla.metrics.sensors import MetricName as MetricName
    from ottla.protocol.errors import ApiError as ApiError
    from ottla.protocol.errors import AuthenticationFailed as AuthenticationFailed
    from ottla.protocol.errors import AuthorizationFailed as AuthorizationFailed
    from ottla.protocol.errors import CommitFailed as CommitFailed
    from ottla.protocol.errors import ConnectionFailed as ConnectionFailed
    from ottla.protocol.errors import ErrorCode as ErrorCode
    from ottla.protocol.errors import FencedInstanceId as FencedInstanceId
    from ottla.protocol.errors import InvalidTopic as InvalidTopic
    from ottla.protocol.errors import KafkaError as KafkaError
    from ottla.protocol.errors import ProducerFenced as ProducerFenced
    from ottla.protocol.errors import RecordRejected as RecordRejected
    from ottla.protocol.errors import RecordTooLarge as RecordTooLarge
    from ottla.protocol.errors import RequestTimedOut as RequestTimedOut
    from ottla.protocol.errors import TopicAlreadyExists as TopicAlreadyExists
    from ottla.protocol.errors import UnknownTopicOrPartition as UnknownTopicOrPartition
    from ottla.protocol.ids import TopicPartition as TopicPartition

_MODULES = {
    "Acknowledgement": "ottla.client.core.consumer.share_session",
    "Admin": "ottla.client.admin",
    "ApiError": "ottla.protocol.errors",
    "AuthenticationFailed": "ottla.protocol.errors",
    "AuthorizationFailed": "ottla.protocol.errors",
    "HandlerTimedOut": "ottla.client.core.failure_policy",
    "CallTimedOut": "ottla.client.connecting.attempt",
    "ClusterRestored": "ottla.client.core.restored_cluster",
    "CommitFailed": "ottla.protocol.errors",
    "ConnectionFailed": "ottla.protocol.errors",
    "Consumer": "ottla.client.consumer",
    "ConsumerGroupMetadata": "ottla.client.core.producer.transactions",
    "ConsumerRecord": "ottla.client.core.consumer.record",
    "Double": "ottla.client.serdes.serde",
    "EarlierRecordFailed": "ottla.client.producing.deliveries",
    "ErrorCode": "ottla.protocol.errors",
    "FencedInstanceId": "ottla.protocol.errors",
    "Health": "ottla.client.core.health",
    "Integer": "ottla.client.serdes.serde",
    "InvalidTopic": "ottla.protocol.errors",
    "KafkaError": "ottla.protocol.errors",
    "LogTruncation": "ottla.client.core.consumer.fetcher",
    "Long": "ottla.client.serdes.serde",
    "MetricName": "ottla.metrics.sensors",
    "NoOffsetForPartition": "ottla.client.core.consumer.fetcher",
    "OffsetOutOfRange": "ottla.client.core.consumer.fetcher",
    "Producer": "ottla.client.producer",
    "ProducerFenced": "ottla.protocol.errors",
    "RebalanceListener": "ottla.client.consuming.rebalance_listener",
    "RecordMetadata": "ottla.client.producing.deliveries",
    "RecordRejected": "ottla.protocol.errors",
    "RecordTooLarge": "ottla.protocol.errors",
    "RegistryError": "ottla.client.serdes.serde",
    "RequestTimedOut": "ottla.protocol.errors",
    "Serde": "ottla.client.serdes.serde",
    "ShareConsumer": "ottla.client.share_consumer",
    "Supervisor": "ottla.client.supervisor",
    "Topic": "ottla.client.topic",
    "TopicAlreadyExists": "ottla.protocol.errors",
    "TopicPartition": "ottla.protocol.ids",
    "TransactionState": "ottla.client.core.producer.transactions",
    "UndecodableRecord": "ottla.client.topic",
    "UnknownTopicOrPartition": "ottla.protocol.errors",
    "WaitingRecord": "ottla.client.core.health",
    "environment_properties": "ottla.client.configuring.properties",
    "is_connection_error": "ottla.client.core.outages",
    "nullable": "ottla.client.serdes.serde",
}
"""Maps each public name to its module, which is imported lazily on first use."""

if not TYPE_CHECKING:  # hidden from type checkers, which would otherwise accept any misspelt name
    __all__ = list(_MODULES)

    def __getattr__(name: str) -> object:
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(_MODULES[name]), name)

    def __dir__() -> list[str]:
        return __all__
