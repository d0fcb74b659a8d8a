"""Reads JSON files and checks the types of their parts, with the error messages of Kafka's tools."""

import json
from typing import Any, Final, TypeVar

from ottla.cli.java.exceptions import JavaException
from ottla.cli.shared.files import UnreadableFile, read_text
from ottla.protocol.ids import TopicPartition

OPERATION: Final = "org.apache.kafka.tools.AdminOperationException"
COMMAND: Final = "org.apache.kafka.tools.AdminCommandFailedException"
MAPPING: Final = "com.fasterxml.jackson.databind.JsonMappingException"
_NAMES: Final = {dict: "JSON object", list: "JSON array"}
_BITS: Final = {"Integer": 32, "Long": 64}
Part = TypeVar("Part", dict[str, Any], list[Any])


def file_text(path: str) -> str:
    """Return the text of a file. Raises JavaException."""
    try:
        return read_text(path)
    except UnreadableFile as error:
        raise JavaException(f"Unable to read file {path}", "java.io.IOException") from error


def first_value(text: str) -> Any:
    """Return the first JSON value and ignore the rest. Raises ValueError with a readable message."""
    if not text.strip():
        raise ValueError("The input string shouldn't be empty")
    try:
        return json.JSONDecoder().raw_decode(text.lstrip())[0]
    except ValueError as error:
        raise ValueError(f"The input string is not a valid JSON: {error}") from None


def value_of(text: str) -> Any:
    """Return the first JSON value and ignore the rest. Raises JavaException."""
    try:
        return first_value(text)
    except ValueError:
        raise JavaException("The input string is not a valid JSON", OPERATION) from None


def part(kind: type[Part], value: Any) -> Part:
    """Return `value` if it is an object or array, as required. Raises JavaException."""
    if not isinstance(value, kind):
        raise _unexpected(_NAMES[kind], value)
    return value


def field(of: dict[str, Any], name: str) -> Any:
    if name not in of:
        raise JavaException(f"No such field exists: `{name}`", MAPPING)
    return of[name]


def text(value: Any) -> str:
    if not isinstance(value, str):
        raise _unexpected("`String` value", value)
    return value


def number(value: Any, kind: str = "Integer") -> int:
    """Return `value` if it is an integer in the range of Java's `Integer` or `Long`. Raises JavaException."""
    whole = isinstance(value, int) and not isinstance(value, bool)
    bits = _BITS[kind]
    if not whole or not -(1 << (bits - 1)) <= value < 1 << (bits - 1):
        raise _unexpected(f"`{kind}` value", value)
    return int(value)


def topic_partition(of: dict[str, Any]) -> TopicPartition:
    return TopicPartition(text(field(of, "topic")), number(field(of, "partition")))


def check_version(top: dict[str, Any]) -> None:
    """Check that the version is 1, which is also the default. Raises JavaException."""
    version = number(top["version"]) if "version" in top else 1
    if version != 1:
        raise JavaException(f"Not supported version field value {version}", OPERATION)


def _unexpected(expected: str, value: Any) -> JavaException:
    received = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return JavaException(f"Expected {expected}, received {received}", MAPPING)
