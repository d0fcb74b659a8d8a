"""Schema registry errors, using the error codes from Confluent's REST API."""

from enum import IntEnum
from typing import Final

_SHOWN_MAX: Final = 200


class Code(IntEnum):
    """A REST API error code. The first three digits are the HTTP status."""

    INCOMPATIBLE = 409
    FORBIDDEN = 40301
    SUBJECT_NOT_FOUND = 40401
    VERSION_NOT_FOUND = 40402
    SCHEMA_NOT_FOUND = 40403
    SUBJECT_SOFT_DELETED = 40404
    SUBJECT_NOT_SOFT_DELETED = 40405
    VERSION_SOFT_DELETED = 40406
    VERSION_NOT_SOFT_DELETED = 40407
    NO_CONFIG = 40408
    NO_MODE = 40409
    INVALID_SCHEMA = 42201
    INVALID_VERSION = 42202
    INVALID_CONFIG = 42203
    INVALID_MODE = 42204
    NOT_PERMITTED = 42205
    REFERENCE_EXISTS = 42206
    INVALID_SUBJECT = 42208
    TOO_LARGE = 42209
    STORE_ERROR = 50001
    TIMED_OUT = 50002

    @property
    def status(self) -> int:
        return int(str(self.value)[:3])


class Refusal(Exception):
    """The registry rejected a request. The message says why, and what to do about it."""

    def __init__(self, code: Code, text: str) -> None:
        super().__init__(text)
        self.code = code


class InvalidSchema(Refusal):
    """A schema isn't valid according to its format."""

    def __init__(self, reason: str) -> None:
        super().__init__(Code.INVALID_SCHEMA, f"Invalid schema: {reason}")


def shown(value: object) -> str:
    """Quote part of a schema for an error message, truncating it if necessary."""
    text = str(value)
    return f"`{text}`" if len(text) <= _SHOWN_MAX else f"`{text[:_SHOWN_MAX]}…`"
