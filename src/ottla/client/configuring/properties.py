"""Converts Kafka's client properties, from a file or the environment, to settings."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import fields
from datetime import timedelta
from pathlib import Path
from types import UnionType
from typing import Any, Final, Literal, Union, get_args, get_origin

from ottla.client.configuring.security_properties import sasl_arguments
from ottla.client.core.consumer.assignors import JAVA_NAMES
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.settings import Properties
from ottla.config.config_exception import invalid
from ottla.config.key_rules import applied, check_keys, ignored
from ottla.config.properties_file import parse_properties
from ottla.config.providers import PROVIDERS, resolve_variables
from ottla.config.value_types import parse_type
from ottla.java.duration import duration_ms

_NAMES: Final = {
    field.name.replace("_", ".")
    for class_ in (ProducerSettings, ConsumerSettings, ShareConsumerSettings)
    for field in fields(class_)
}
_NAMES_WITHOUT_FIELD: Final = (PROVIDERS, "sasl.jaas.config", "ssl.keystore.type", "ssl.truststore.type")
_RENAMED: Final = {"errors.dead.letter.queue.topic.name": "dead_letter_topic"}
"""Kafka properties whose corresponding setting has a different name."""
_PREFIXES: Final = (f"{PROVIDERS}.", "sasl.oauthbearer.")
_OTHER_SERVICES: Final = ("schema.registry.", "basic.auth.", "bearer.auth.", "connect.url")
"""Prefixes of the schema registry and Connect settings that a client's properties file may also contain."""
SECRET_NAMES: Final = frozenset(
    (
        *("sasl.jaas.config", "sasl.password", "sasl.oauth.token"),
        "sasl.oauthbearer.client.credentials.client.secret",
        "sasl.oauthbearer.assertion.private.key.passphrase",
        *("ssl.key.password", "ssl.keystore.password", "ssl.keystore.key", "ssl.keystore.certificate.chain"),
        *("ssl.truststore.password", "ssl.truststore.certificates"),
    )
)
"""Properties that Kafka declares with the type PASSWORD, plus Ottla's own credentials."""
CLIENT_RULES: Final = (
    applied([*sorted(_NAMES), *_NAMES_WITHOUT_FIELD, *(f"{prefix}*" for prefix in _PREFIXES)])
    | ignored(["sasl.mechanisms"])  # librdkafka's name, not a typo
)


def environment_properties(prefix: str = "KAFKA_") -> dict[str, str]:
    """Read client properties from environment variables, such as `KAFKA_LINGER_MS` for `linger.ms`.

    Example:
        ```
        producer = Producer(properties=environment_properties())
        ```
    """
    properties = {
        name.removeprefix(prefix).lower().replace("_", "."): value
        for name, value in os.environ.items()
        if name.startswith(prefix)
    }
    return client_properties(properties)


def client_properties(properties: Mapping[str, str]) -> dict[str, str]:
    """Return only the properties that configure a client."""
    return {key: value for key, value in properties.items() if _is_known(key)}


def without_other_services(properties: Mapping[str, str]) -> dict[str, str]:
    """Remove the schema registry and Connect settings, which may share a file with client settings."""
    return {key: value for key, value in properties.items() if not key.startswith(_OTHER_SERVICES)}


def with_properties(
    given: dict[str, Any], properties: Properties, types: Mapping[str, Any]
) -> dict[str, Any]:
    """Merge the `given` settings with the `properties` whose settings are listed in `types`.

    Raises:
        OSError: The file can't be read.
        ValueError: The file is not UTF-8, or a property has an invalid value or a misspelt key.
    """
    if isinstance(properties, Mapping):
        texts = {key: _to_string(value) for key, value in properties.items() if value is not None}
        if callable(token := properties.get("sasl.oauth.token")):
            given = {"sasl_oauth_token": token} | given
    else:
        texts = parse_properties(Path(properties).read_bytes(), properties)
    texts = resolve_variables(texts)

    known = (
        _NAMES
        | {name.replace("_", ".") for name in types}
        | {key for key, name in _RENAMED.items() if name in types}
    )
    others = {key: text for key, text in texts.items() if key.replace("_", ".") not in known}
    check_keys("The client", without_other_services(others), CLIENT_RULES)

    settings = dict[str, Any]()
    for key, text in texts.items():
        name = _RENAMED.get(key, key.replace(".", "_"))
        if name in types and name != "properties":
            settings[name] = _parse(key, text, types[name])
    settings |= given

    has_login = "sasl_username" in settings or "sasl_oauth_token" in settings
    if "SASL" in str(settings.get("security_protocol")) and not has_login:
        mechanism = {"sasl.mechanism": given["sasl_mechanism"]} if "sasl_mechanism" in given else {}
        return sasl_arguments(texts | mechanism) | settings
    return settings


def _to_string(value: object) -> str:
    return ",".join(map(str, value)) if isinstance(value, list | tuple) else str(value)


def is_client_setting(key: str) -> bool:
    """Return whether `key` exactly matches a client setting, as opposed to only a known prefix."""
    return key in _NAMES or key in _NAMES_WITHOUT_FIELD


def _is_known(key: str) -> bool:
    return is_client_setting(key) or key.startswith(_PREFIXES)


def _parse(key: str, text: str, annotation: Any) -> object:
    """Parse a property value.

    An invalid choice is returned as a string, so that the settings class rejects it.
    """
    word = text.strip()
    kinds = get_args(annotation) if get_origin(annotation) in (Union, UnionType) else (annotation,)
    choices = [choice for kind in kinds if get_origin(kind) is Literal for choice in get_args(kind)]
    for choice in [*choices, *([True, False] if bool in kinds else [])]:
        if word.lower() == str(choice).lower():
            return choice

    if key == "partition.assignment.strategy":
        return [JAVA_NAMES.get(name.strip(), name.strip()) for name in word.split(",")]
    if Sequence[int] in kinds:
        return [parse_type(key, number, "LONG") for number in word.split(",")] if word else []

    try:
        if timedelta in kinds and word.startswith("by_duration:"):  # KIP-1106
            return timedelta(milliseconds=duration_ms(word.removeprefix("by_duration:")))
    except ValueError:
        raise invalid(key, word) from None
    return parse_type(key, word, "LONG") if int in kinds else word
