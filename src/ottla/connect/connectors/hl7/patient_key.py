"""Chooses record keys so that each patient's messages stay in order."""

from ottla.config.settings import Configurable, setting
from ottla.schemas.hl7.message import Message, parse_path

_NO_VALUE = ("", '""')


class PatientKey(Configurable):
    """Record key settings for the sources that read HL7."""

    hl7_key_authority: str | None = setting(default=None, importance="HIGH")
    """The name or universal id of an assigning authority. The patient id that it assigned, in PID-3, becomes
    the record key."""
    hl7_key_fallback: list[str] = setting(
        default=["PID-3", "PID-2", "MSH-4", "MSH-3"], check=lambda paths: list(map(parse_path, paths))
    )
    """The fields to fall back on for the key if PID-3 has no id from that authority.

    The first non-empty field is used.
    """

    def key_of(self, message: Message) -> str | None:
        for segment in message.all("PID")[:1] if self.hl7_key_authority else ():
            for identifier in segment.field(3).split(message.delimiters.repetition):
                names = message.value(identifier, 4, 1), message.value(identifier, 4, 2)
                if self.hl7_key_authority in names and message.value(identifier) not in _NO_VALUE:
                    return message.value(identifier)
        return next((key for key in map(message.get, self.hl7_key_fallback) if key not in _NO_VALUE), None)


def patient_ids(message: Message) -> list[str]:
    """Return the ids in PID-2 and PID-3."""
    return [
        message.value(identifier)
        for segment in message.all("PID")
        for field in (2, 3)
        for identifier in segment.field(field).split(message.delimiters.repetition)
    ]
