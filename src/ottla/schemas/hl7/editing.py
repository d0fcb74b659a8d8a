"""Edits the values at one path in a message, and keeps the character set in MSH-18 accurate."""

from dataclasses import replace
from typing import Final

from ottla.schemas.hl7.charsets import declared_encoding
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.message import EVERY, FieldPath, Message, Segment, parse_path, part_of

_NUMBER_MAX: Final = 9_999
_STANDARD_SEGMENTS: Final = """
    ABS ACC ADD ADJ AFF AIG AIL AIP AIS AL1 APR ARQ ARV AUT BHS BLC BLG BPO BPX BTS BTX BUI CDM CDO CER CM0
    CM1 CM2 CNS CON CSP CSR CSS CTD CTI DB1 DEV DG1 DMI DON DPS DRG DSC DSP ECD ECR EDU EQL EQP EQU ERQ ERR
    EVN FAC FHS FT1 FTS GOL GP1 GP2 GSC GSP GSR GT1 IAM IAR IIM ILT IN1 IN2 IN3 INV IPC IPR ISD ITM IVC IVT
    LAN LCC LCH LDP LOC LRL MCP MFA MFE MFI MRG MSA MSH NCK NDS NK1 NPU NSC NST NTE OBR OBX ODS ODT OH1 OH2
    OH3 OH4 OM1 OM2 OM3 OM4 OM5 OM6 OM7 OMC ORC ORG ORO OVR PAC PCE PCR PD1 PDA PDC PEO PES PID PKG PM1 PMT
    PR1 PRA PRB PRC PRD PRT PSG PSH PSL PSS PTH PV1 PV2 PYE QAK QID QPD QRD QRF QRI RCP RDF RDT REL RF1 RFI
    RGS RMI ROL RQ1 RQD RXA RXC RXD RXE RXG RXO RXR RXV SAC SCD SCH SCP SDD SFT SGH SGT SHP SID SLT SPM SPR
    STF STZ TCC TCD TQ1 TQ2 TXA UAC UB1 UB2 URD URS VAR VND VTQ
"""


def check_editable(path: str) -> None:
    """Raise ValueError unless `with_value` can set this path."""
    place = parse_path(path, allows_every=True)
    if place.is_delimiter:
        raise ValueError("MSH-1 and MSH-2 are the delimiters, and can't be set")
    if max(place.field, place.repetition, place.component, place.subcomponent) > _NUMBER_MAX:
        raise ValueError(f"The numbers in a path must not exceed {_NUMBER_MAX}")
    # `[*]` accepts a message without the segment, so a misspelt name would never hide anything.
    if place.occurrence == EVERY and place.segment[0] != "Z" and place.segment not in _STANDARD_SEGMENTS:
        raise ValueError(
            f"{place.segment} is not a standard segment, and doesn't begin with Z. Correct the name, or "
            "replace its [*] with a number"
        )


def with_value(message: Message, path: str, value: str) -> Message:
    """Return a copy of the message with the whole part at `path` set to `value`. Raises Hl7Error."""
    if not value.isascii() and message.encoding == "utf-8" and not message.header.field(18).endswith("8"):
        message = message.in_encoding("utf-8")  # MSH-18 implied ASCII until now
    return _with_text(message, path, message.delimiters.escape_all(value))


def with_copy(message: Message, path: str, source: str) -> Message:
    """Like `with_value`, but copy the whole part at the path `source`.

    If the target is at a deeper level, it receives only the first repetition, component or subcomponent of
    that part.
    """
    place = parse_path(source)
    segments = message.all(place.segment)
    if place.is_delimiter or len(segments) < place.occurrence:
        return with_value(message, path, message.get(source))

    text = segments[place.occurrence - 1].field(place.field)
    depth = max(place.depth, parse_path(path, allows_every=True).depth)
    for delimiter, number in _levels(message, place)[:depth]:
        text = part_of(text, delimiter, number)
    return _with_text(message, path, text)


def _with_text(message: Message, path: str, text: str) -> Message:
    """Like `with_value`, for text that is already escaped."""
    place = parse_path(path, allows_every=True)
    if (place.segment, place.field) == ("MSH", 18):
        encoding = declared_encoding("MSH" + "|" * 17 + text) or "ascii"
        return Message.parse(message.in_encoding(encoding, text).to_bytes())

    segments = list(message.segments)
    indexes = [index for index, segment in enumerate(segments) if segment.fields[0] == place.segment]
    if text and len(indexes) < place.occurrence:
        raise Hl7Error(f"The message has no segment for {path}.")

    levels = _levels(message, place)[: place.depth]
    for index in indexes[_selection(place.occurrence)]:
        fields = segments[index].fields + [""] * (place.field + 1 - len(segments[index].fields))
        fields[place.field] = _with_part(fields[place.field], levels, text)
        segments[index] = Segment(fields, segments[index].end)

    edited = replace(message, segments=segments)
    edited.to_bytes()  # raises if the character set can't encode the new value
    return edited


def _levels(message: Message, place: FieldPath) -> list[tuple[str, int]]:
    """Return a (delimiter, selected number) pair for each level of the path below the field."""
    return [
        (message.delimiters.repetition, place.repetition),
        (message.delimiters.component, place.component),
        (message.delimiters.subcomponent, place.subcomponent),
    ]


def _selection(number: int) -> slice:
    return slice(None) if number == EVERY else slice(number - 1, number)


def _with_part(text: str, levels: list[tuple[str, int]], value: str) -> str:
    if not levels:
        return value
    delimiter, number = levels[0]
    if not delimiter:
        raise Hl7Error("The path refers to a subcomponent, but MSH-2 doesn't define a delimiter for it.")

    parts = text.split(delimiter)
    parts += [""] * (number - len(parts))
    selected = _selection(number)
    parts[selected] = [_with_part(part, levels[1:], value) for part in parts[selected]]
    return delimiter.join(parts)
