"""The exception that the HL7 parser raises, and its error codes."""

from typing import Final

SEGMENT_SEQUENCE_ERROR: Final = 100
DATA_TYPE_ERROR: Final = 102
VALUE_TOO_LONG: Final = 104


class Hl7Error(Exception):
    """An HL7 message is invalid. The error never quotes the message. `code` is from HL7 table 0357."""

    def __init__(self, text: str, code: int = DATA_TYPE_ERROR) -> None:
        super().__init__(text)
        self.code = code
