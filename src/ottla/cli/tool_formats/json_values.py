"""Reads JSON files and type-checks their values, reporting the same errors as Kafka's tools."""

import json
from typing import Any, Final, TypeVar

from ottla.cli.clients.files import UnreadableFile, read_text
from ottla.cli.java.exceptions import JavaException
from ottla.protocol.ids import TopicPartition
from ottla.schemas.json_text import describe_depth

OPERATION: Final = "org.apache.kafka.tools.AdminOperationException"
COMMAND: Final = "org.apache.kafka.tools.AdminCommandFailedException"
MAPPING: Final = "com.fasterxml.jackson.databind.JsonMappingException"
_PARSING: Final = "com.fasterxml.jackson.core.JsonParseException"
_NAMES: Final = {dict: "JSON object", list: "JSON array"}
_BITS: Final = {"Integer": 32, "Long": 64}
Part = TypeVar("Part", dict[str, Any], list[Any])


def file_text(path: str) -> str:
    """Return a file's text, raising JavaException if it can't be read."""
    try:
        return read_text(path)
    except UnreadableFile as error:
        raise JavaException(f"Unable to read file {path}", "java.io.IOException") from error


def first_value(text: str) -> Any:
    """Parse a JSON value, ignoring any remarks after it. Raises ValueError with a user-facing message."""
    if not text.strip():
        raise ValueError("The input string shouldn't be empty")
    try:
        value, end = json.JSONDecoder().raw_decode(text, len(text) - len(text.lstrip()))
    except RecursionError:
        raise ValueError(f"The input string {describe_depth(text)}") from None
    except ValueError as error:
        raise ValueError(f"The input string is not a valid JSON: {error}") from None

    if "{" in text[end:]:  # such as the current and the proposed assignment, which --generate prints
        raise ValueError("The file contains more than one JSON value. Keep only the one that you need.")
    return value


def parse_json_value(text: str, message: str = "The input string is not a valid JSON") -> Any:
    """Like `first_value`, but raise JavaException with Kafka's `message`, and the details as its cause."""
    try:
        return first_value(text)
    except ValueError as error:
        raise JavaException(message, OPERATION) from JavaException(str(error), _PARSING)


def part(kind: type[Part], value: Any) -> Part:
    """Return `value` if it is the expected `kind` (object or array), or raise JavaException."""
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
    """Return `value` if it fits in the Java type `kind`, which is `Integer` or `Long`.

    Raises JavaException otherwise.
    """
    is_integer = isinstance(value, int) and not isinstance(value, bool)
    bits = _BITS[kind]
    if not is_integer or not -(1 << (bits - 1)) <= value < 1 << (bits - 1):
        raise _unexpected(f"`{kind}` value", value)
    return int(value)


def topic_partition(of: dict[str, Any]) -> TopicPartition:
    return TopicPartition(text(field(of, "topic")), number(field(of, "partition")))


def check_version(top: dict[str, Any]) -> None:
    """Raise JavaException unless the document's version is 1. A missing version counts as 1."""
    version = number(top["version"]) if "version" in top else 1
    if version != 1:
        raise JavaException(f"Not supported version field value {version}", OPERATION)


def _unexpected(expected: str, value: Any) -> JavaException:
    received = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return JavaException(f"Expected {expected}, received {received}", MAPPING)
