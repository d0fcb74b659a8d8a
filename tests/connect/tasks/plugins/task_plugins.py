"""Converters, transformations and predicates that the tests load through `plugin.path`."""

from typing import Any

from ottla.connect import Converter, DataError, Predicate, Record, Retry, Schema, Transformation


class Text(Converter):
    """Refuses what begins with `wrong`."""

    suffix: str = ""

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if str(value).startswith("wrong"):
            raise DataError("It is no text.")
        return None if value is None else f"{value}{self.suffix}".encode()

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data is not None and data.startswith(b"wrong"):
            raise ValueError(data)
        return None, None if data is None else data.decode()


class Lenient(Text):
    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        return None if value is None else str(value).encode()


class Begins(Predicate):
    text: str

    def test(self, record: Record) -> bool:
        return str(record.value).startswith(self.text)


class Away(Transformation):
    """Raises Retry a few times."""

    times: int

    def apply(self, record: Record) -> Record:
        self.times -= 1
        if self.times >= 0:
            raise Retry("The registry is away.")
        return record


def upper(record: Record) -> Record:
    return record.replace(value=record.value.upper())


def drop(record: Record) -> None:
    return None


def unwrap(record: Record) -> Any:
    return record.value


def offline(record: Record) -> Record:
    raise ConnectionRefusedError(111, "Connection refused")


def leave(record: Record) -> Record:
    raise SystemExit(record.value)
