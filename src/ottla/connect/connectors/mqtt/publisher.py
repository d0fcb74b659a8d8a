"""Publishes messages, several at a time, and waits for their acknowledgements."""

import asyncio
import math
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from paho.mqtt.client import Client
from paho.mqtt.reasoncodes import ReasonCode

from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.mqtt.config import MqttConfig
from ottla.connect.connectors.mqtt.connection import (
    PACKET_TOO_LARGE,
    Closed,
    Connection,
    Disconnected,
    TooLarge,
    connect,
)

_IN_FLIGHT_MAX: Final = 500
_IN_FLIGHT_MAX_QOS_2: Final = 20
"""Mosquitto's default in-flight limit, which we assume because MQTT 3.1.1 servers can't announce a limit."""
_PACKET_BYTES_MAX: Final = 268_435_455
_FILTER_BYTES_MAX: Final = 65_000
_ALWAYS_ACCEPTED_BYTES: Final = 256
_PAUSES_S: Final = (0.1, 0.3, 0)
"""The back-off after each attempt to publish a message on its own."""
_NOT_AUTHORIZED: Final = 0x87
_PER_MESSAGE_REASONS: Final = (0x90, 0x99, PACKET_TOO_LARGE)
"""Reason codes that affect only a single message: invalid topic name, invalid payload format, and too
large."""


def _packet_size(content_bytes: int) -> int:
    """Return the size of an MQTT 5 PUBLISH whose topic and payload have this size together."""
    remaining = content_bytes + 5  # the topic's length, the packet id and the properties' length
    return 1 + math.ceil(remaining.bit_length() / 7) + remaining


class Publisher:
    """Publishes messages in a clean session.

    A persistent session isn't needed, because messages can be resent from Kafka. It would even be harmful,
    since packet ids from an old session could make new messages look like duplicates.

    Some servers respond to an oversized message by simply closing the connection. To tell which message was
    responsible, the publisher sends a message on its own if that message is larger than any sent so far on
    the connection.
    """

    def __init__(
        self, config: MqttConfig, client_id: str, qos: int, *, retains: bool, has_topic_per_key: bool
    ) -> None:
        self._config = config
        self._client_id = client_id
        self._qos = qos
        self._retains = retains
        self._per_message_reasons = (
            (*_PER_MESSAGE_REASONS, _NOT_AUTHORIZED) if has_topic_per_key else _PER_MESSAGE_REASONS
        )
        self._refused: dict[int, str] = {}
        self._accepted: set[int] = set()
        self._is_prepared = False

    async def connect(self) -> None:
        """Connect, unless the current connection is still healthy. May raise Retry or ConnectError."""
        if self._is_prepared and self.connection.error is None:
            return

        self.close()
        await connect(self._config, self._client_id, is_clean=True, prepare=self._prepare)

        limits = self.connection.limits
        name = self.connection.name
        qos_max = getattr(limits, "MaximumQoS", 2)
        if self._qos > qos_max:
            self.connection.fail(ConnectError(f"{name} does not support QoS {self._qos}. Lower mqtt.qos."))
        if self._retains and not getattr(limits, "RetainAvailable", True):
            self.connection.fail(
                ConnectError(f"{name} retains no messages. Set mqtt.retained.enabled=false.")
            )

        own_limit = _IN_FLIGHT_MAX_QOS_2 if self._qos == 2 else _IN_FLIGHT_MAX
        self._in_flight_max = min(getattr(limits, "ReceiveMaximum", own_limit), _IN_FLIGHT_MAX)
        self._packet_bytes_max = getattr(limits, "MaximumPacketSize", _PACKET_BYTES_MAX)
        self._qos_alone = self._qos or min(1, qos_max)
        self._largest_accepted_bytes = _ALWAYS_ACCEPTED_BYTES

    def close(self) -> None:
        if self._is_prepared:
            self.connection.close()

    async def publish(self, messages: Sequence[tuple[str, bytes]]) -> dict[int, str]:
        """Publish messages, and return the reason for each rejected one, keyed by its index.

        Raises Retry or ConnectError if the connection fails.
        """
        await self.connect()
        self._refused = {}
        self._accepted = set()

        try:
            await self._publish_remaining(messages, one_at_a_time=False)
        except Disconnected as error:
            if error.code not in self._per_message_reasons:
                raise
            await self.connect()  # DISCONNECT doesn't say which message caused it
            await self._publish_remaining(messages, one_at_a_time=True)
        return self._refused

    async def _publish_remaining(self, messages: Sequence[tuple[str, bytes]], *, one_at_a_time: bool) -> None:
        for index, (topic, payload) in enumerate(messages):
            if index in self._accepted or index in self._refused:
                continue

            size = _packet_size(len(topic.encode()) + len(payload))
            if size > self._packet_bytes_max:
                self._refused[index] = f"The MQTT server accepts at most {self._packet_bytes_max} bytes."
            elif one_at_a_time or size > self._largest_accepted_bytes:
                await self._publish_alone(index, topic, payload, size)
            else:
                if len(self._in_flight) >= self._in_flight_max or self.connection.error:
                    await self.connection.until(lambda: len(self._in_flight) < self._in_flight_max)
                self._send(index, topic, payload, self._qos)

        await self._wait_for_acks()

    async def _publish_alone(self, index: int, topic: str, payload: bytes, size: int) -> None:
        """Publish a message on its own.

        The message is rejected if the server keeps disconnecting because of its size, topic or payload.
        """
        await self._wait_for_acks()
        for pause_s in _PAUSES_S:
            self._send(index, topic, payload, self._qos_alone)
            try:
                await self._wait_for_acks()
            except (Closed, Disconnected) as error:
                if isinstance(error, Disconnected) and error.code not in self._per_message_reasons:
                    raise
                failure = error
                await asyncio.sleep(pause_s)
                await self.connect()
            else:
                if index not in self._refused:
                    self._largest_accepted_bytes = max(size, self._largest_accepted_bytes)
                return

        if isinstance(failure, Disconnected):
            self._refused[index] = str(failure)
            return

        is_too_large = isinstance(failure, TooLarge) or index in self._refused
        text = f"{self.connection.name} closes the connection each time it gets a message of {size} bytes."
        if not is_too_large and (
            not await self._accepts_packet_size(1) or await self._accepts_packet_size(size)
        ):
            raise Retry(
                f"{text} Check its log, the user's permissions, mqtt.qos and mqtt.retained.enabled. If it "
                "limits payloads, set mqtt.payload.max.bytes."
            )
        self._refused[index] = f"{text} That is above its limit."
        await self.connect()

    async def _accepts_packet_size(self, size: int) -> bool:
        """Test whether the server accepts a packet of this size, by sending a harmless UNSUBSCRIBE."""
        responses: list[object] = []

        def on_unsubscribe(*response: object) -> None:
            responses.append(response)
            self.connection.notify()

        self.connection.client.on_unsubscribe = on_unsubscribe
        lengths = (min(remaining, _FILTER_BYTES_MAX) for remaining in range(size, 0, -_FILTER_BYTES_MAX))
        self.connection.client.unsubscribe(["x" * length for length in lengths])
        with suppress(Closed):
            await self.connection.until(lambda: responses)
        return bool(responses)

    def _send(self, index: int, topic: str, payload: bytes, qos: int) -> None:
        self._in_flight[self.connection.client.publish(topic, payload, qos, self._retains).mid] = index

    async def _wait_for_acks(self) -> None:
        await self.connection.until(lambda: not self._in_flight)

    def _prepare(self, connection: Connection) -> None:
        self.connection = connection
        self._is_prepared = True
        self._in_flight: dict[int, int] = {}
        """The index of each unacknowledged message, by packet id."""
        connection.client.on_publish = self._on_publish

    def _on_publish(
        self, _client: Client, _data: None, packet_id: int, reason: ReasonCode, _: object
    ) -> None:
        index = self._in_flight.pop(packet_id)
        self.connection.notify()
        if not reason.is_failure:
            self._accepted.add(index)
            return

        text = f"{self.connection.name} rejected a message: {reason}."
        if reason.value in self._per_message_reasons:
            self._refused[index] = text
        elif reason.value == _NOT_AUTHORIZED:
            self.connection.fail(ConnectError(f"{text} Check the user's permissions."))
        else:
            self.connection.fail(Retry(text))
