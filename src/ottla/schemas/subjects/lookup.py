"""Looks up subjects, versions and ids, raising Confluent's errors if they don't exist."""

from typing import Final

from ottla.schemas.errors import Code, Refusal, shown
from ottla.schemas.schema import LATEST, NUMBER_MAX, Version
from ottla.schemas.subjects.state import State

_SUBJECT_LENGTH_MAX: Final = 1_000
_RESERVED: Final = ("__GLOBAL", "__EMPTY", ".", "..", "")


def parse_subject_name(given: str) -> str:
    """Validate a subject name, and strip the default context's prefix from it. Raises Refusal."""
    name = given.removeprefix(":.:")
    if name.startswith(":."):
        raise Refusal(
            Code.INVALID_SUBJECT, "This registry doesn't support contexts. Remove the prefix `:.NAME:`."
        )
    if name in _RESERVED or not name.isprintable() or len(name) > _SUBJECT_LENGTH_MAX:
        raise Refusal(Code.INVALID_SUBJECT, f"The specified subject {shown(ascii(name)[1:-1])} is not valid.")
    return name


def parse_version_number(given: str) -> int:
    """Parse the version from a URL path, returning a number or LATEST. Raises Refusal."""
    if given.strip().lower() in ("latest", str(LATEST)):
        return LATEST
    if not (given.isascii() and given.isdecimal() and len(given) < 12 and 0 < int(given) <= NUMBER_MAX):
        raise Refusal(
            Code.INVALID_VERSION,
            f"The specified version '{given[:50]}' is not a valid version id. Allowed values are between "
            '[1, 2^31-1] and the string "latest"',
        )
    return int(given)


def find_versions(state: State, subject: str, *, with_deleted: bool = False) -> list[Version]:
    """Return a subject's versions, oldest first. Raises Refusal if there are none."""
    if versions := state.versions(subject, with_deleted=with_deleted):
        return versions
    raise Refusal(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")


def find_version(state: State, subject: str, number: int, *, with_deleted: bool = False) -> Version:
    """Return one version of a subject. Raises Refusal."""
    version = state.version(subject, number)
    if version is not None and (with_deleted or not version.is_deleted):
        return version
    versions = find_versions(state, subject, with_deleted=with_deleted)
    if number == LATEST:
        return versions[-1]
    raise Refusal(Code.VERSION_NOT_FOUND, f"Version {number} not found.")


def find_id(state: State, id_or_guid: int | str) -> list[Version]:
    """Return every version with this id or GUID, including soft-deleted ones. Raises Refusal."""
    if versions := state.versions_with_id(id_or_guid):
        return versions
    raise Refusal(Code.SCHEMA_NOT_FOUND, f"Schema {id_or_guid} not found")
