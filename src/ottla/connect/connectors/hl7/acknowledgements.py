"""Chooses, builds and parses HL7 acknowledgements (HL7 2.5.1, section 2.9)."""

import re
from collections.abc import Iterator
from typing import Final, Literal, NamedTuple

from ottla.connect.api.errors import RejectedByReceiver
from ottla.connect.connectors.hl7.frames import COMMIT_NAK
from ottla.connect.connectors.hl7.sequence_numbers import expected_number
from ottla.schemas.hl7.delimiters import STANDARD
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.message import Message, Segment

Mode = Literal["requested", "both", "original"]
CODES: Final = ("AA", "AE", "AR", "CA", "CE", "CR")
_CONDITIONS: Final = frozenset({"AL", "NE", "ER", "SU"})
_INVALID_MESSAGE_CODES: Final = re.compile(r"10[0-4]|19[89]|20[0-5]")
"""The codes in HL7 table 0357 that mean the message is invalid. The others indicate a receiver error."""
_RECEIVER_ERRORS: Final = {"206": "206 (record locked)", "207": "207 (internal error)"}
_FIRST_LINE: Final = re.compile(rb"MSH[!-~][^\r\n]*")
_BATCH_HEADER: Final = re.compile(rb"(?<![!-~])BHS([!-~])([^\r\n]*)")
_UNKNOWN: Final = Message([Segment(["MSH", "|", "^~\\&"])], STANDARD)


class Acknowledgement(NamedTuple):
    """A receiver's acknowledgement of one message."""

    code: str
    control_id: str
    error_code: str
    """The code from the ERR segment.

    Only the codes in HL7 table 0357 are shown, because free text could name a patient.
    """
    data: bytes

    @property
    def fault(self) -> str | None:
        """The error code if it means that the message is invalid, otherwise None."""
        return self.error_code if _INVALID_MESSAGE_CODES.fullmatch(self.error_code) else None

    def refusal(self, detail: str = "", *, attempts: int = 1) -> RejectedByReceiver:
        error = self.fault or _RECEIVER_ERRORS.get(self.error_code)
        reason = f", with the error {error}" if error else ""
        return RejectedByReceiver(
            f"The receiver returned {self.code}{detail}{reason}.",
            code=self.code,
            response=self.data,
            attempts=attempts,
        )

    @property
    def is_positive(self) -> bool:
        return self.code in ("AA", "CA")


def parse_partial_header(data: bytes) -> Message:
    """Parse as much of an MSH segment as possible. Encoding the fields reproduces the original bytes."""
    line = _FIRST_LINE.search(data, 0, 4096)
    if line is None:
        return _UNKNOWN

    separator = line[0][3:4]
    try:
        return Message.parse(separator.join(line[0].split(separator)[:17]))
    except Hl7Error:
        return _UNKNOWN


def is_enhanced(message: Message, mode: Mode) -> bool:
    """Return whether MSH-15 and MSH-16 decide which acknowledgements the sender receives."""
    return mode != "original" and not _CONDITIONS.isdisjoint(message.header.fields[15:17])


def codes_for(message: Message, mode: Mode, *, is_accepted: bool) -> list[str]:
    """Return the acknowledgement codes that the sender requested in MSH-15 and MSH-16."""
    # AR and CR are for an unsupported kind of message, and AR also for an outage, so senders often retry it.
    commit_code, application_code = ("CA", "AA") if is_accepted else ("CE", "AE")
    if not is_enhanced(message, mode):
        return [application_code]

    accept = message.header.field(15)
    application = message.header.field(16)
    unwanted = ("NE", "ER" if is_accepted else "SU")
    codes = [commit_code] * (accept not in unwanted) + [application_code] * (application not in unwanted)
    return codes if mode == "both" and is_accepted and application in _CONDITIONS else codes[:1]


def acknowledge(
    message: Message, code: str, error: Hl7Error | None, *, mode: Mode, time: str, control_id: str
) -> bytes:
    """Return an acknowledgement that uses the same delimiters and character set as the message."""
    field = message.header.field
    delimiters = message.delimiters
    join = delimiters.component.join

    version = field(12) or "2.5.1"
    event = [*field(9).split(delimiters.component), ""][1]
    is_old = version.startswith(("2.1", "2.2", "2.3", "2.4"))
    type_ = join(["ACK", event] if is_old else ["ACK", event, "ACK"]) if event else "ACK"
    header = ["MSH", field(1), field(2), field(5), field(6), field(3), field(4), time, "", type_, control_id]
    # In enhanced mode, AA and AE start a new exchange. Without NE, the sender would acknowledge them in turn.
    wanted = "NE" if code.startswith("A") and is_enhanced(message, mode) else ""
    header += [field(11) or "P", version, "", "", wanted, wanted, "", field(18)]

    text = delimiters.escape(str(error)) if error is not None and delimiters.escape_character else ""
    summary = text[:80].rpartition(" ")[0] if len(text) > 80 else text
    result = ["MSA", code, field(10), summary, expected_number(message)]
    segments = [_trimmed(header, 13), _trimmed(result, 3)]

    if error is not None:
        condition = join([str(error.code), "", "HL70357"])
        location = join(["", "", "", str(error.code)])
        segments.append(["ERR", location] if is_old else ["ERR", "", "", condition, "E", "", "", "", text])

    return Message(list(map(Segment, segments)), delimiters, message.encoding).to_bytes()


def _trimmed(fields: list[str], required_count: int) -> list[str]:
    """Return the fields without the optional empty ones at the end."""
    while len(fields) > required_count and not fields[-1]:
        fields = fields[:-1]
    return fields


def acknowledge_batch(batch: bytes, acks: list[bytes]) -> bytes:
    """Wrap acknowledgements in a batch that is addressed to the sender, and refers to its BHS-11."""
    found = _BATCH_HEADER.search(batch, 0, 4096)
    separator, rest = found.groups() if found else (b"|", b"^~\\&")
    field = dict(enumerate(rest.split(separator), 2))
    # The source of each field of the response, from BHS-2 to BHS-12. Zero leaves it empty.
    header = [b"BHS", *(field.get(number, b"") for number in (2, 5, 6, 3, 4, 0, 0, 0, 0, 0, 11))]
    lines = separator.join(header).rstrip(separator), b"".join(acks), separator, len(acks)
    return b"%b\r%bBTS%b%d\r" % lines


def read_acknowledgement(data: bytes) -> Acknowledgement | None:
    """Parse an acknowledgement, or return None if the data is not one. Tolerates encoding errors."""
    if data == COMMIT_NAK:  # the receiver couldn't store the message, which is what CE means
        return Acknowledgement("CE", "", "", data)

    header = parse_partial_header(data)
    separator = re.escape(header.delimiters.field.encode())
    lines = re.findall(rb"(?<![^\r\n])(?:MSA|ERR)%b[^\r\n]*" % separator, data)
    message = Message.parse(
        b"\r".join([b"MSH" + header.delimiters.characters.encode(header.encoding), *lines])
    )

    if (code := message.get("MSA-1").strip()) not in CODES:
        return None

    codes = list(filter(None, _error_codes(message)))
    error_code = next(filter(_INVALID_MESSAGE_CODES.fullmatch, codes), codes[0] if codes else "")
    control_id = message.get("MSA-2").strip()
    return Acknowledgement(code, control_id, error_code, data)


def _error_codes(message: Message) -> Iterator[str]:
    """Yield the code of each error, but not of warnings and notes. Before 2.5, ERR-1 or MSA-6 has them."""
    for segment in message.all("ERR"):
        if message.value(segment.field(4)) not in ("W", "I"):
            yield message.value(segment.field(3))
            for location in segment.field(1).split(message.delimiters.repetition):
                yield message.value(location, 4)
    yield message.get("MSA-6")
