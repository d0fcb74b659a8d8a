"""Validates FHIR resources and reads their fields."""

import re
from typing import Any, Final, TypeAlias

from ottla.connect.api.errors import DataError

Resource: TypeAlias = dict[str, Any]
TYPE: Final = re.compile("[A-Z][A-Za-z]{1,63}")
_ID: Final = re.compile(r"(?!\.\.?$)[A-Za-z0-9.-]{1,64}")
_ISSUE_CODES: Final = re.compile(
    "invalid|structure|required|value|invariant|security|login|unknown|expired|forbidden|suppressed|processing"
    "|not-supported|duplicate|multiple-matches|not-found|deleted|too-long|code-invalid|extension|too-costly"
    "|business-rule|conflict|transient|lock-error|no-store|exception|timeout|incomplete|throttled"
)


def checked(value: object) -> Resource:
    """Check that a resource's type and id are safe to use in a URL, and return the resource.

    Raises DataError if they aren't.
    """
    if not isinstance(value, dict) or not _matches(TYPE, value.get("resourceType")):
        raise DataError("The value is not a FHIR resource: the resourceType field is missing or invalid.")
    if "id" in value and not is_id(value["id"]):
        raise DataError("The resource id must consist of 1 to 64 letters, digits, hyphens or dots.")
    return value


def is_id(text: object) -> bool:
    return _matches(_ID, text)


def is_reference(text: object) -> bool:
    """Return whether a value has the form `Patient/7`."""
    type_, _, id_ = str(text).partition("/")
    return _matches(TYPE, type_) and is_id(id_)


def reference_to(resource: Resource) -> str | None:
    return f"{resource['resourceType']}/{resource['id']}" if "id" in resource else None


def without_version(reference: str) -> str:
    return reference.partition("/_history/")[0]


def objects(parent: object, name: str) -> list[dict[str, Any]]:
    """Return the JSON objects in a field, which may hold one object or a list. Ignore other values."""
    value = parent.get(name) if isinstance(parent, dict) else None
    return [item for item in (value if isinstance(value, list) else [value]) if isinstance(item, dict)]


def child(parent: object, name: str) -> dict[str, Any]:
    """Return the JSON object in a field, or an empty object if the field holds no object."""
    return next(iter(objects(parent, name)), {})


def format_issue_codes(outcome: object) -> str:
    """Format an OperationOutcome's issue codes for an error message, as in ` (invalid)`.

    The messages are omitted, because they may quote the resource.
    """
    codes = {
        issue["code"] for issue in objects(outcome, "issue") if _matches(_ISSUE_CODES, issue.get("code"))
    }
    return f" ({', '.join(sorted(codes))})" if codes else ""


def _matches(pattern: re.Pattern[str], value: object) -> bool:
    return isinstance(value, str) and pattern.fullmatch(value) is not None
