"""Receives the messages of one session, and acknowledges them on request."""

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Final

from paho.mqtt.client import Client, MQTTMessage
from paho.mqtt.reasoncodes import ReasonCode
from paho.mqtt.subscribeoptions import SubscribeOptions

from ottla.connect import ConnectError
from ottla.connect.connectors.mqtt.config import MqttConfig
from ottla.connect.connectors.mqtt.connection import Connection, connect

_INBOX_BYTES_MAX: Final = 4 * 1024 * 1024
_MESSAGE_BYTES: Final = 1_024
"""The estimated memory overhead of a message, on top of its payload."""


class Subscriber:
    """Receives a session's messages into an inbox, and applies backpressure by pausing while it is full."""

    def __init__(self) -> None:
        self._inbox: list[MQTTMessage] = []
        self._inbox_bytes = self._unacknowledged_count = 0
        self._requests: dict[int | None, tuple[str, int]] = {}
        """The filter and QoS of each subscription that the server hasn't confirmed yet, by packet id."""

    async def open(self, config: MqttConfig, client_id: str, *, is_clean: bool) -> None:
        self.connection = await connect(config, client_id, is_clean=is_clean, prepare=self._prepare)

    def subscribe(self, filters: Sequence[str], qos: int, *, obsolete: Collection[str]) -> None:
        """Change the subscriptions, without waiting for the server's response.

        The response may be stuck behind a backlog of messages.
        """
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
            client.unsubscribe(topic_filter)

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

    def _prepare(self, connection: Connection) -> None:
        self.connection = connection
        connection.client.on_message = self._on_message
        connection.client.on_subscribe = self._on_subscribe

    def _on_message(self, _client: Client, _data: None, message: MQTTMessage) -> None:
        self._inbox.append(message)
        self._unacknowledged_count += 1
        self._inbox_bytes += _MESSAGE_BYTES + len(message.payload)
        if self._inbox_bytes >= _INBOX_BYTES_MAX:
            self.connection.set_reading(False)
        self.connection.notify()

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
