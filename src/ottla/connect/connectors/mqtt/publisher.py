"""Publishes messages, several at a time, and waits for their acknowledgements."""

from collections.abc import Sequence
from typing import Final

from paho.mqtt.client import Client
from paho.mqtt.reasoncodes import ReasonCode

from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.mqtt.connection import Connection, connect
from ottla.connect.connectors.mqtt.keys import MqttKeys

_IN_FLIGHT_MAX: Final = 500
_IN_FLIGHT_MAX_QOS_2: Final = 20
"""The default of Mosquitto, which can't announce its limit with MQTT 3.1.1."""
_PACKET_BYTES_MAX: Final = 268_435_455
_HEADER_BYTES: Final = 10
_NOT_AUTHORIZED: Final = 0x87
_OF_ONE_MESSAGE: Final = (0x90, 0x99)
"""Topic name invalid, and payload format invalid."""


class Publisher:
    """Its session is clean: Kafka has the messages to repeat, and old packet ids could hide new messages."""

    def __init__(self, qos: int, *, retains: bool, has_topic_per_key: bool) -> None:
        self._qos, self._retains = qos, retains
        self._of_one_message = (*_OF_ONE_MESSAGE, _NOT_AUTHORIZED) if has_topic_per_key else _OF_ONE_MESSAGE
        self._in_flight: dict[int, int] = {}
        """The index of each unacknowledged message, by packet id."""
        self._refused: dict[int, str] = {}

    async def open(self, keys: MqttKeys, client_id: str) -> None:
        await connect(keys, client_id, is_clean=True, prepare=self._prepare)
        limits, name = self.connection.limits, self.connection.name
        if self._qos > getattr(limits, "MaximumQoS", 2):
            self.connection.fail(ConnectError(f"{name} does not support QoS {self._qos}. Lower mqtt.qos."))
        if self._retains and not getattr(limits, "RetainAvailable", True):
            self.connection.fail(
                ConnectError(f"{name} retains no messages. Set mqtt.retained.enabled=false.")
            )
        own_limit = _IN_FLIGHT_MAX_QOS_2 if self._qos == 2 else _IN_FLIGHT_MAX
        self._in_flight_max = min(getattr(limits, "ReceiveMaximum", own_limit), _IN_FLIGHT_MAX)
        self._packet_bytes_max = getattr(limits, "MaximumPacketSize", _PACKET_BYTES_MAX)

    async def publish(self, messages: Sequence[tuple[str, bytes]]) -> dict[int, str]:
        """Return the reasons of refused messages by their index. Raises Retry or ConnectError."""
        connection, in_flight = self.connection, self._in_flight
        self._refused = {}
        for index, (topic, payload) in enumerate(messages):
            if _HEADER_BYTES + len(topic.encode()) + len(payload) > self._packet_bytes_max:
                self._refused[index] = f"The MQTT server takes at most {self._packet_bytes_max} bytes."
                continue
            if len(in_flight) >= self._in_flight_max or connection.error:
                await connection.until(lambda: len(in_flight) < self._in_flight_max)
            in_flight[connection.client.publish(topic, payload, self._qos, self._retains).mid] = index
        await connection.until(lambda: not in_flight)
        return self._refused

    def _prepare(self, connection: Connection) -> None:
        self.connection = connection
        connection.client.on_publish = self._on_publish

    def _on_publish(
        self, _client: Client, _data: None, packet_id: int, reason: ReasonCode, _: object
    ) -> None:
        index = self._in_flight.pop(packet_id)
        self.connection.notify()
        if not reason.is_failure:
            return
        text = f"{self.connection.name} refuses a message: {reason}."
        if reason.value in self._of_one_message:
            self._refused[index] = text
        elif reason.value == _NOT_AUTHORIZED:
            self.connection.fail(ConnectError(f"{text} Check the permissions of the user."))
        else:
            self.connection.fail(Retry(text))
