"""An MQTT source that is compatible with Confluent's `MqttSourceConnector`."""

import json
from collections.abc import Mapping, Sequence
from functools import lru_cache, partial
from itertools import product
from typing import Any, Final, Literal

import msgspec
from paho.mqtt.client import MQTTMessage

from ottla import __version__
from ottla.connect import ConnectError, Header, Schema, Source, SourceRecord, Type, setting
from ottla.connect.api.connector import SelfReconnecting
from ottla.connect.connectors.dead_letter_topic import default_dead_letter_topic
from ottla.connect.connectors.mqtt.config import REFUSED_KEYS, MqttConfig
from ottla.connect.connectors.mqtt.losses import Losses
from ottla.connect.connectors.mqtt.subscriber import Subscriber
from ottla.connect.connectors.mqtt.topics import (
    Route,
    check_filter,
    check_kafka_topic,
    has_wildcard,
    is_shared,
    overlap,
)
from ottla.connect.connectors.tls_config import JAVA_TLS_KEYS

_TEXT: Final = Schema(Type.STRING)
_BYTES: Final = Schema(Type.BYTES)
_SCHEMAS: Final = {"bytes": _BYTES, "text": _TEXT, "json": None}
_OWN_HEADERS: Final = frozenset({"mqtt.topic", "mqtt.qos", "mqtt.retained", "mqtt.duplicate"})
"""Headers that a device isn't allowed to set.

By forging `mqtt.topic`, one device could impersonate another.
"""
_CACHED_TOPICS_MAX: Final = 1_024
_QUIET_S: Final = 2.0
"""A session without subscriptions is considered drained once the server has been silent for this long."""


def _is_reserved(header: str) -> bool:
    """Return whether a device may not set a header. A type header would change what its record means."""
    return header in _OWN_HEADERS or header.startswith("__ottla.")


def _check_filters(filters: list[str]) -> None:
    for topic_filter in filters or [""]:
        check_filter(topic_filter)
    patterns = {
        topic_filter for topic_filter in filters if has_wildcard(topic_filter) or is_shared(topic_filter)
    }
    for first, second in product(sorted(patterns), filters):
        if first != second and overlap(first, second):
            raise ValueError(
                f"{first} and {second} overlap, so the server could send each message twice. Use one filter "
                "for both, and mqtt.routes to separate their messages"
            )


def _check_qos(qos: int) -> None:
    if qos == 2:
        raise ValueError("Use 1. With QoS 2, a message would be acknowledged before Kafka has it")


class MqttSourceConnector(MqttConfig, Source, SelfReconnecting):
    """Subscribes to [MQTT](../connectors/mqtt.md) topics, acknowledging messages once they are in Kafka.

    Invalid messages go to a dead-letter queue, which is the topic `dlq.CONNECTOR` by default.
    """

    class_name = "io.confluent.connect.mqtt.MqttSourceConnector"
    plugin_version = __version__
    ignored_keys = JAVA_TLS_KEYS
    refused_keys = REFUSED_KEYS

    mqtt_topics: list[str] = setting(check=_check_filters, importance="HIGH")
    """The filters to subscribe to, such as `ward/+/pulse`.

    The filters must not overlap. Filters of the form `$share/GROUP/FILTER` are shared by all tasks, and the
    first task subscribes to the rest.
    """
    kafka_topic: str = setting(default="mqtt", check=check_kafka_topic, importance="HIGH")
    """The Kafka topic for messages that don't match any route. They are keyed by their MQTT topic."""
    mqtt_routes: list[str] = setting(default=[], check=lambda texts: [Route(route) for route in texts])
    """Rules of the form `PATTERN -> TOPIC:KEY`, such as `ward/{bed}/{sign} -> vitals.{sign}:{bed}`.

    The first rule that matches applies.
    """
    mqtt_payload_format: Literal["bytes", "text", "json"] = "bytes"
    """How to decode the payload before it is passed to transformations and the converter.

    The default converter and `ByteArrayConverter` write `bytes` unchanged.
    """
    mqtt_qos: int = setting(default=1, type="INT", at_least=0, at_most=2, check=_check_qos)
    """The MQTT quality of service: 1 for at-least-once delivery, or 0 for at-most-once delivery."""
    mqtt_clean_session_enabled: bool = False
    """Whether to use a clean session, in which case the server drops all messages while the task is
    disconnected."""

    @classmethod
    def with_defaults(cls, properties: dict[str, str]) -> dict[str, str]:
        """Keep invalid messages as dead letters, because stopping at one would block all devices."""
        defaults = {
            "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": default_dead_letter_topic(properties),
        }
        complete = defaults | properties
        is_kept = complete["errors.deadletterqueue.topic.name"].strip()
        return complete if is_kept and complete["errors.tolerance"].strip().lower() == "all" else properties

    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        return [{}] * (tasks_max if any(map(is_shared, self.mqtt_topics)) else 1)

    async def open(self) -> None:
        self._routes = [Route(route) for route in self.mqtt_routes]
        self._cached_target = lru_cache(_CACHED_TOPICS_MAX)(self._target)
        self._subscribers: list[Subscriber] = []
        self._client_ids = [self.client_id(self.task.connector, task) for task in range(self.task.count)]
        self._own_id = self.client_id(self.task.connector, self.task.id)
        self._losses = Losses(self.task, set(self._client_ids) - {self._own_id})

    async def run(self) -> None:
        self._disconnect()
        filters = [
            topic_filter for topic_filter in self.mqtt_topics if is_shared(topic_filter) or self.task.id == 0
        ]
        subscriber = await self._subscribe(self._own_id, filters)
        if not self.mqtt_clean_session_enabled:
            self._losses.set_expiry(subscriber.connection.session_expiry_s)
        if self.task.id == 0:
            await self._drain_former_sessions()

        while True:
            await self._enqueue_all(subscriber, await subscriber.take())

    async def close(self) -> None:
        """Close the connections.

        The connections stay open after `run` ends, so that a stopping task can acknowledge its last messages.
        """
        self._disconnect()
        self._losses.close()

    def check_offset(self, partition: Mapping[str, Any] | None, offset: Mapping[str, Any]) -> None:
        raise ConnectError("The offsets only list the connector's sessions. You can delete them.")

    def _disconnect(self) -> None:
        while self._subscribers:
            self._subscribers.pop().connection.close()

    async def _subscribe(self, client_id: str, filters: list[str]) -> Subscriber:
        """Connect, subscribe, and remove obsolete subscriptions.

        MQTT has no way to list a session's subscriptions, so we keep the list in the session's source offset.
        """
        subscriber = Subscriber()
        is_clean = self.mqtt_clean_session_enabled
        await subscriber.open(self, client_id, is_clean=is_clean)
        self._subscribers.append(subscriber)

        stored = self.task.offset({"client.id": client_id})
        if stored and not (stored.get("clean") or is_clean or subscriber.connection.has_session):
            await self._losses.add(client_id)

        earlier = set(json.loads(stored["filters"]) if stored else ())
        subscriber.subscribe(filters, self.mqtt_qos, obsolete=earlier - set(filters))
        await self.task.advance(
            {"client.id": client_id}, {"filters": json.dumps(sorted({*earlier, *filters})), "clean": is_clean}
        )
        return subscriber

    async def _drain_former_sessions(self) -> None:
        """Drain the sessions of tasks that no longer exist.

        Otherwise the server would keep routing messages of shared subscriptions to these sessions.
        """
        for partition, _ in self.task.offsets():
            if "client.id" in partition and partition["client.id"] not in self._client_ids:
                subscriber = await self._subscribe(partition["client.id"], [])
                while messages := await subscriber.receive_remaining(_QUIET_S):
                    await self._enqueue_all(subscriber, messages)
                subscriber.connection.close()
                await self.task.advance(partition, None)

    async def _enqueue_all(self, subscriber: Subscriber, messages: list[MQTTMessage]) -> None:
        enqueue = self.task.enqueue
        for message in messages:
            await enqueue(self._record(message), partial(subscriber.acknowledge, message.mid, message.qos))

    def _record(self, message: MQTTMessage) -> SourceRecord:
        topic, key, is_topic_from_sender, origin = self._cached_target(message.topic)
        headers = (origin, *_flag_headers(message.qos, bool(message.retain), bool(message.dup)))
        if (properties := message.properties) is not None:
            headers += tuple(
                Header(f"user.{name}" if _is_reserved(name) else name, text, _TEXT)
                for name, text in getattr(properties, "UserProperty", ())
            )

        schema = _SCHEMAS[self.mqtt_payload_format]
        rejection = None
        try:
            value = self._value(bytes(message.payload))
        except (ValueError, RecursionError, msgspec.DecodeError):
            value = bytes(message.payload)
            schema = _BYTES
            rejection = f"The payload is not valid {self.mqtt_payload_format} in UTF-8."

        return SourceRecord(
            topic=topic,
            key=key,
            key_schema=_TEXT,
            value=value,
            value_schema=schema,
            headers=headers,
            rejection=rejection,
            is_topic_from_sender=is_topic_from_sender,
        )

    def _value(self, payload: bytes) -> Any:
        if self.mqtt_payload_format == "json":
            return msgspec.json.decode(payload) if payload else None
        return payload.decode() if self.mqtt_payload_format == "text" else payload

    def _target(self, name: str) -> tuple[str, str, bool, Header]:
        """Return the Kafka topic, the key, whether the device chose the topic, and the origin header."""
        origin = Header("mqtt.topic", name, _TEXT)
        for route in self._routes:
            if target := route.apply(name):
                return *target, route.is_topic_from_sender, origin
        return self.kafka_topic, name, False, origin


@lru_cache
def _flag_headers(qos: int, is_retained: bool, is_duplicate: bool) -> tuple[Header, ...]:
    flags = {"mqtt.qos": qos, "mqtt.retained": is_retained, "mqtt.duplicate": is_duplicate}
    return tuple(Header(name, json.dumps(flag), _TEXT) for name, flag in flags.items())
