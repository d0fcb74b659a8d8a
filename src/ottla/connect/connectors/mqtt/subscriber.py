"""Receives the messages of one session, and acknowledges them on request."""

import asyncio
import logging
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Final

from paho.mqtt.client import Client, MQTTMessage
from paho.mqtt.reasoncodes import ReasonCode
from paho.mqtt.subscribeoptions import SubscribeOptions

from ottla.connect import ConnectError
from ottla.connect.connectors.mqtt.config import MqttConfig
from ottla.connect.connectors.mqtt.connection import Connection, connect
from ottla.connect.connectors.mqtt.topics import has_wildcard, is_shared

_log = logging.getLogger(__name__)
_INBOX_BYTES_MAX: Final = 4 * 1024 * 1024
_MESSAGE_BYTES: Final = 1_024
"""The estimated memory overhead of a message, on top of its payload."""


class Subscriber:
    """Receives a session's messages into an inbox, and applies backpressure by pausing while it is full."""

    def __init__(self) -> None:
        self._inbox: list[MQTTMessage] = []
        self._inbox_bytes = self._unacknowledged_count = 0
        self._requests: dict[int | None, tuple[str, int]] = {}
        """The filter and QoS of each request that the server hasn't answered yet, by packet id."""

    async def open(self, config: MqttConfig, client_id: str, *, is_clean: bool) -> None:
        self.connection = await connect(
            config, client_id, is_clean=is_clean, prepare=self._prepare, falls_back_if_dropped=True
        )

    def subscribe(self, filters: Sequence[str], qos: int, *, obsolete: Collection[str]) -> None:
        """Change the subscriptions, without waiting for the server's response.

        The response may be stuck behind a backlog of messages. Raises ConnectError if the server has
        announced that it doesn't support a kind of filter.
        """
        for topic_filter in filters:
            if feature := self._missing_feature(topic_filter):
                raise ConnectError(
                    f"{self.connection.name} doesn't support {feature}, as in {topic_filter}. Change "
                    "mqtt.topics."
                )

        client = self.connection.client
        for topic_filter in filters:
            if self.connection.is_version_5:
                options = SubscribeOptions(qos, retainHandling=SubscribeOptions.RETAIN_SEND_IF_NEW_SUB)
                _, packet_id = client.subscribe(topic_filter, options=options)
            else:
                _, packet_id = client.subscribe(topic_filter, qos)
            self._requests[packet_id] = topic_filter, qos

        # Unsubscribe last, or we could lose messages that match both an old filter and a new one.
        for topic_filter in obsolete:
            _, packet_id = client.unsubscribe(topic_filter)
            self._requests[packet_id] = topic_filter, qos

    async def take(self) -> list[MQTTMessage]:
        """Wait for messages to arrive, and return all of them.

        If the connection has failed, buffered messages are returned first, and the next call raises Retry or
        ConnectError.
        """
        if not self._inbox:
            await self.connection.until(lambda: self._inbox)

        messages = self._inbox
        self._inbox = []
        self._inbox_bytes = 0
        self.connection.set_reading(self.connection.error is None)
        return messages

    async def receive_remaining(self, quiet_s: float) -> list[MQTTMessage]:
        """Like `take`, but return an empty list once the session is drained.

        The session is drained when every message has been acknowledged and the server has been silent for
        `quiet_s`.
        """
        while True:
            was_settled = not self._unacknowledged_count
            with suppress(TimeoutError):
                async with asyncio.timeout(quiet_s):
                    return await self.take()
            if was_settled and not self._inbox:
                return []

    def acknowledge(self, packet_id: int, qos: int) -> None:
        self._unacknowledged_count -= 1
        if self.connection.error is None:
            self.connection.client.ack(packet_id, qos)

    def _missing_feature(self, topic_filter: str) -> str | None:
        limits = self.connection.limits
        if has_wildcard(topic_filter) and not getattr(limits, "WildcardSubscriptionAvailable", True):
            return "wildcards"
        if is_shared(topic_filter) and not getattr(limits, "SharedSubscriptionAvailable", True):
            return "shared subscriptions"
        return None

    def _prepare(self, connection: Connection) -> None:
        self.connection = connection
        connection.client.on_message = self._on_message
        connection.client.on_subscribe = self._on_subscribe
        connection.client.on_unsubscribe = self._on_unsubscribe

    def _on_message(self, _client: Client, _data: None, message: MQTTMessage) -> None:
        self._inbox.append(message)
        self._unacknowledged_count += 1
        self._inbox_bytes += _MESSAGE_BYTES + len(message.payload)
        if self._inbox_bytes >= _INBOX_BYTES_MAX:
            self.connection.set_reading(False)
        self.connection.notify()

    def _on_unsubscribe(
        self, _client: Client, _data: None, packet_id: int, reasons: list[ReasonCode], _: object
    ) -> None:
        """Log a refusal. It must not fail the task, because the server may have refused to subscribe too."""
        text, _ = self._requests.pop(packet_id)
        for reason in reasons:
            if reason.is_failure:
                _log.warning(
                    "%s refused to end the subscription %s: %s. Its messages may keep arriving. Check the "
                    "user's permissions.",
                    self.connection.name,
                    text,
                    reason,
                )

    def _on_subscribe(
        self, _client: Client, _data: None, packet_id: int, reasons: list[ReasonCode], _: object
    ) -> None:
        (text, qos) = self._requests.pop(packet_id)
        (reason,) = reasons
        if reason.is_failure or reason.value < qos:
            self.connection.fail(
                ConnectError(
                    f"{self.connection.name} rejected the subscription {text} with QoS {qos}: {reason}. "
                    "Check the user's permissions and mqtt.qos."
                )
            )
