"""An MQTT sink that is compatible with Confluent's `MqttSinkConnector`."""

from collections.abc import Sequence
from decimal import Decimal
from typing import Any, Final

from ottla import __version__
from ottla.connect import DataError, Sink, SinkRecord, setting
from ottla.connect.api.connector import SelfReconnecting
from ottla.connect.connectors.mqtt.config import REFUSED_KEYS, MqttConfig
from ottla.connect.connectors.mqtt.publisher import Publisher
from ottla.connect.connectors.mqtt.topics import Template, check_name
from ottla.connect.connectors.tls_config import JAVA_TLS_KEYS
from ottla.connect.converters.json.syntax import write_json
from ottla.connect.converters.json.writing import write_schemaless
from ottla.connect.values.plain_form import plain_value

_PLACEHOLDERS: Final = ("topic", "key")


def _check_topic(text: str) -> None:
    Template(text, _PLACEHOLDERS)
    check_name(text)


def _check_clean(is_clean: bool) -> None:
    if not is_clean:
        raise ValueError(
            "A sink doesn't need a session, because it resends unacknowledged records from Kafka"
        )


class MqttSinkConnector(MqttConfig, Sink, SelfReconnecting):
    """Publishes each record to an MQTT server. See [MQTT](../connectors/mqtt.md)."""

    class_name = "io.confluent.connect.mqtt.MqttSinkConnector"
    plugin_version = __version__
    needs_exact_numbers = True
    keeps_partition_order = True
    ignored_keys = JAVA_TLS_KEYS
    refused_keys = REFUSED_KEYS

    mqtt_topic: str = setting(default="{topic}", check=_check_topic, importance="HIGH")
    """The MQTT topic to publish to.

    `{topic}` and `{key}` are replaced by the record's topic and key, as in `ward/{key}/alarm`.
    """
    mqtt_qos: int = setting(default=1, type="INT", at_least=0, at_most=2)
    """The MQTT quality of service. With 0, the server doesn't acknowledge messages, so they can be lost."""
    mqtt_retained_enabled: bool = setting(importance="HIGH")
    """Whether the server keeps each topic's last message, and sends it to every new subscriber.

    Choose `true` for a state, such as a display's current value. Choose `false` for commands and events,
    which a device would otherwise receive again whenever it subscribes.
    """
    mqtt_payload_max_bytes: int = setting(default=268_000_000, type="INT", at_least=0)
    """The maximum payload size.

    Records with larger values are treated as invalid. Set this if your server has a size limit and
    the sink uses MQTT 3.1.1.
    """
    mqtt_clean_session_enabled: bool = setting(default=True, check=_check_clean, importance="LOW")
    """Whether the sink uses a clean session. Only `true` is supported."""

    @property
    def uses_key(self) -> bool:
        return "key" in Template(self.mqtt_topic, _PLACEHOLDERS).names

    @property
    def forwards_bytes(self) -> bool:
        return True

    async def open(self) -> None:
        self._template = Template(self.mqtt_topic, _PLACEHOLDERS)
        self._publisher = Publisher(
            self,
            self.client_id(self.task.connector, self.task.id),
            self.mqtt_qos,
            retains=self.mqtt_retained_enabled,
            has_topic_per_key="key" in self._template.names,
        )
        await self._publisher.connect()

    async def write(self, records: Sequence[SinkRecord]) -> None:
        valid = []
        messages = []
        names: dict[tuple[str, str], str] = {}
        for record in records:
            try:
                payload = self._payload(plain_value(record.value_schema, record.value))
                messages.append((self._name(record, names), payload))
                valid.append(record)
            except DataError as error:
                self.task.reject(record, str(error))

        for index, reason in (await self._publisher.publish(messages)).items():
            self.task.reject(valid[index], reason)

    async def close(self) -> None:
        self._publisher.close()

    def _name(self, record: SinkRecord, cache: dict[tuple[str, str], str]) -> str:
        """Return the MQTT topic for a record. `cache` holds earlier results, by Kafka topic and key."""
        key = _key_text(plain_value(record.key_schema, record.key)) if "key" in self._template.names else ""
        name = cache.get((record.topic, key))
        if name is None:
            name = self._template.fill({"topic": record.topic, "key": key})
            try:
                check_name(name)
            except ValueError as error:
                raise DataError(f"The record's MQTT topic is invalid. {error}.") from None
            cache[record.topic, key] = name
        return name

    def _payload(self, value: Any) -> bytes:
        try:
            if value is None or isinstance(value, bytes):
                payload = value or b""
            else:
                payload = value.encode() if isinstance(value, str) else write_json(write_schemaless(value))
        except (TypeError, ValueError, RecursionError):
            raise DataError("The value can't be written as text or JSON.") from None

        if len(payload) > self.mqtt_payload_max_bytes:
            raise DataError(f"The value is larger than mqtt.payload.max.bytes={self.mqtt_payload_max_bytes}.")
        return payload


def _key_text(key: object) -> str:
    if isinstance(key, bytes):
        return key.decode(errors="surrogateescape")  # `check_name` rejects surrogates
    if isinstance(key, str):
        return key
    if isinstance(key, int | float | Decimal):
        return write_json(write_schemaless(key)).decode()
    raise DataError(
        "mqtt.topic contains {key}, so the key must be a string or a number. If it has fields, choose one "
        "with ExtractField$Key."
    )
