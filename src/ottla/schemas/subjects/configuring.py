"""Reads and changes configurations and modes. A `subject` of None means the global setting."""

from collections.abc import Mapping
from typing import Any

from ottla.schemas.errors import Code, Refusal
from ottla.schemas.subjects.change import SubjectChange, check_writable
from ottla.schemas.subjects.config import validate_config, validate_mode
from ottla.schemas.subjects.records import config_record, mode_record
from ottla.schemas.subjects.state import State


def find_config(state: State, subject: str | None, *, is_inherited: bool = False) -> dict[str, Any]:
    """Return the effective settings.

    Raises Refusal if the subject has no settings of its own and `is_inherited` is false.
    """
    if subject is not None and subject not in state.configs and not is_inherited:
        raise Refusal(
            Code.NO_CONFIG, f"Subject '{subject}' does not have subject-level compatibility configured"
        )
    return state.stored_config(subject)


def set_config(state: State, subject: str | None, given: Mapping[str, Any]) -> SubjectChange[dict[str, Any]]:
    """Change the given settings. Raises Refusal."""
    settings = validate_config(given)
    check_writable(state, subject)
    shown = {key.removesuffix("Level"): value for key, value in settings.items()}
    return SubjectChange(shown, [config_record(subject, state.configs.get(subject, {}) | settings)])


def delete_config(state: State, subject: str | None) -> SubjectChange[dict[str, Any]]:
    """Delete a configuration, and return the previous settings. Raises Refusal."""
    if subject is not None and subject not in state.configs:
        raise Refusal(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")
    check_writable(state, subject)
    return SubjectChange(state.stored_config(subject), state.tombstones(config_record(subject, None)))


def find_mode(state: State, subject: str | None, *, is_inherited: bool = False) -> str:
    """Return a subject's mode. Raises Refusal."""
    if subject is not None and subject not in state.modes and not is_inherited:
        raise Refusal(Code.NO_MODE, f"Subject '{subject}' does not have subject-level mode configured")
    return state.mode(subject)


def set_mode(state: State, subject: str | None, given: object, *, is_forced: bool) -> SubjectChange[str]:
    """Set a subject's mode. Raises Refusal."""
    mode = validate_mode(given)
    is_starting_import = mode == "IMPORT" != state.mode(subject)
    subjects = state.subjects() if subject is None else [subject]
    if is_starting_import and not is_forced and any(map(state.versions, subjects)):
        text = "Cannot import since found existing subjects. To add to them, set force=true."
        raise Refusal(Code.NOT_PERMITTED, text)
    return SubjectChange(mode, [mode_record(subject, mode)])


def delete_mode(state: State, subject: str | None) -> SubjectChange[str]:
    """Delete a subject's mode, and return the previous mode. Raises Refusal."""
    if subject is not None and subject not in state.modes:
        raise Refusal(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")
    return SubjectChange(state.modes.get(subject, "READWRITE"), state.tombstones(mode_record(subject, None)))
