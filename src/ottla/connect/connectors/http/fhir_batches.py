"""Finds the entries of a FHIR batch that a server has rejected inside a successful response."""

import re
from typing import Final

from ottla.connect.api.errors import DataError, PartlyRejected
from ottla.connect.connectors.http.bodies import field_of, parse_json

_STATUS: Final = re.compile(r"\d{3}")
"""The code at the start of an entry's status. The text after it may quote the resource."""
_GONE: Final = ("404", "410")


def check_batch(origin: str, request: bytes, response: bytes) -> None:
    """Raise PartlyRejected if the request was a FHIR batch, and the response doesn't confirm each entry."""
    if b"batch-response" not in response:  # most responses don't need to be parsed
        return
    if (results := _entries(response, "batch-response")) is None:
        return

    failures = []
    for index, entry in enumerate(_entries(request, "batch") or ()):
        status = field_of(results[index], "response.status") if index < len(results) else None
        code = match[0] if (match := _STATUS.match(status or "")) else "no status"
        is_deleted = code in _GONE and field_of(entry, "request.method") == "DELETE"
        if not (code.startswith(("2", "304")) or is_deleted):
            failures.append((index + 1, code))

    if failures:
        number, code = failures[0]
        raise PartlyRejected(
            f"{origin} rejected {len(failures)} of a FHIR batch's entries, starting with entry {number} "
            f"({code}). Sending the batch again repeats any entries that succeeded.",
            code=code,
            response=response,
        )


def _entries(body: bytes, bundle_type: str) -> list[object] | None:
    """Return a bundle's entries, or None if the body isn't a bundle of this type."""
    try:
        bundle = parse_json(body)
    except DataError:
        return None
    if (field_of(bundle, "resourceType"), field_of(bundle, "type")) != ("Bundle", bundle_type):
        return None
    entries = bundle.get("entry")
    return entries if isinstance(entries, list) else []
