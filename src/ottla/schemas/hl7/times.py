"""Parses HL7's date and time type, DTM (HL7 v2.5.1, section 2.A.22)."""

import re
from datetime import datetime
from typing import Final

from ottla.schemas.iso_times import parse_iso_timestamp

_DTM: Final = re.compile(
    r"""
    (?P<date> \d{8})
    (?P<time> \d\d | \d{4} | \d{6} (?: \.\d+)? )?
    (?P<offset> Z | [+-] (?: 0\d | 1[0-4]) :? \d\d)?  # no time zone is more than 14 hours from UTC
    """,
    re.ASCII | re.VERBOSE,
)


def parse_dtm(text: str) -> datetime:
    """Parse a DTM value with at least a full date, such as `20260211` or `20260211213015.25-0500`.

    The offsets `Z` and `-05:00` aren't standard, but are common enough to accept. Omitted parts of the time
    are zero, and the result is naive if the value has no offset. Raises ValueError.
    """
    if not (found := _DTM.fullmatch(text)):
        raise ValueError("Expected YYYYMMDD[HH[MM[SS[.SSSS]]]][+/-ZZZZ]")
    return parse_iso_timestamp(f"{found['date']}T{found['time'] or '00'}{found['offset'] or ''}")
