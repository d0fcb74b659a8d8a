"""Deletes schema versions.

After a soft delete, data that was written with the version can still be read. A version must be soft-deleted
before it can be deleted permanently.
"""

from collections.abc import Sequence

from msgspec import structs

from ottla.schemas.errors import Code, Refusal
from ottla.schemas.schema import LATEST, Version
from ottla.schemas.subjects import records
from ottla.schemas.subjects.change import SubjectChange, check_writable
from ottla.schemas.subjects.lookup import find_version, find_versions
from ottla.schemas.subjects.state import State

_SOFT_DELETED = "was soft deleted. Set permanent=true to delete permanently"
_NOT_SOFT_DELETED = "was not deleted first before being permanently deleted"


def delete_subject(state: State, subject: str, *, is_permanent: bool) -> SubjectChange[list[int]]:
    """Delete all of a subject's versions, and return their numbers. Raises Refusal."""
    versions = find_versions(state, subject, with_deleted=True)
    live = state.versions(subject)
    if is_permanent and live:
        raise Refusal(Code.SUBJECT_NOT_SOFT_DELETED, f"Subject '{subject}' {_NOT_SOFT_DELETED}")
    if not is_permanent and not live:
        raise Refusal(Code.SUBJECT_SOFT_DELETED, f"Subject '{subject}' {_SOFT_DELETED}")

    deleted = live or versions
    return SubjectChange([version.version for version in deleted], _delete(state, deleted, is_permanent))


def delete_version(state: State, subject: str, number: int, *, is_permanent: bool) -> SubjectChange[int]:
    """Delete one version, and return its number. Raises Refusal."""
    version = find_version(state, subject, number, with_deleted=is_permanent or number != LATEST)
    name = f"Subject '{subject}' Version {version.version}"
    if is_permanent and not version.is_deleted:
        raise Refusal(Code.VERSION_NOT_SOFT_DELETED, f"{name} {_NOT_SOFT_DELETED}")
    if not is_permanent and version.is_deleted:
        raise Refusal(Code.VERSION_SOFT_DELETED, f"{name} {_SOFT_DELETED}")
    return SubjectChange(version.version, _delete(state, [version], is_permanent))


def _delete(state: State, versions: Sequence[Version], is_permanent: bool) -> list[records.Record]:
    subject = versions[0].subject
    numbers = {version.version for version in versions}
    check_writable(state, subject)

    for version in versions:
        for referrer in state.versions_referring_to(version):
            is_also_deleted = referrer.subject == subject and referrer.version in numbers
            if not is_also_deleted and (is_permanent or not referrer.is_deleted):
                raise Refusal(
                    Code.REFERENCE_EXISTS,
                    f"One or more references exist to the schema {{magic=1,keytype=SCHEMA,subject={subject},"
                    f"version={version.version}}}. Delete the schema with the id {referrer.id} first.",
                )

    if not is_permanent:
        return [records.version_record(structs.replace(version, is_deleted=True)) for version in versions]

    changes = [records.last_id_record(state.last_id)]
    changes += [
        tombstone for version in versions for tombstone in state.tombstones(records.tombstone(version))
    ]
    if len(versions) == len(state.versions(subject, with_deleted=True)):  # no versions will remain
        changes += state.tombstones(records.config_record(subject, None)) * (subject in state.configs)
        changes += state.tombstones(records.mode_record(subject, None)) * (subject in state.modes)
    return changes
