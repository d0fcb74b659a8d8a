"""Registry configuration and modes, which can be set per subject or globally."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, Literal, NamedTuple, TypeVar, get_args

from ottla.schemas.errors import Code, Refusal, shown

Item = TypeVar("Item")
Level = Literal[
    "NONE", "BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE", "FORWARD_TRANSITIVE", "FULL_TRANSITIVE"
]
LEVELS: Final[tuple[str, ...]] = get_args(Level)
MODES: Final = ("READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT")
LEVEL: Final = "compatibilityLevel"
_POLICIES: Final = ("STRICT", "LENIENT")


class Config(NamedTuple):
    """A subject's effective settings."""

    level: str
    is_lenient: bool
    normalizes: bool
    group: str | None
    """The name of a metadata property. If this is set, two versions are only compared if they have the same
    value for that property."""

    @classmethod
    def of(cls, stored: Mapping[str, Any]) -> "Config":
        is_lenient = stored.get("compatibilityPolicy") == "LENIENT"
        return cls(stored[LEVEL], is_lenient, bool(stored.get("normalize")), stored.get("compatibilityGroup"))

    def compared(self, versions: Sequence[Item]) -> Sequence[Item]:
        """Return the versions that a new schema must be compared with, newest first."""
        if self.level == "NONE":
            return []
        newest_first = versions[::-1]
        return newest_first if self.level.endswith("TRANSITIVE") else newest_first[:1]


def validate_config(given: Mapping[str, Any]) -> dict[str, Any]:
    """Validate the settings in a request, and return them in their stored form. Raises Refusal."""
    stored: dict[str, Any] = {}
    for key, value in given.items():
        match key, value:
            case _, None:
                pass
            case "compatibility" | "compatibilityLevel", _:
                stored[LEVEL] = _choice("compatibility level", value, LEVELS, Code.INVALID_CONFIG)
            case "compatibilityPolicy", _:
                stored[key] = _choice("compatibility policy", value, _POLICIES, Code.INVALID_CONFIG)
            case ("normalize", bool()) | ("compatibilityGroup", str()):
                stored[key] = value
            case _:
                raise Refusal(
                    Code.INVALID_CONFIG,
                    f"The registry can't apply {shown(key)} with this value. It supports compatibility, "
                    "compatibilityPolicy, compatibilityGroup (a string) and normalize (true or false).",
                )

    if not stored:
        raise Refusal(
            Code.INVALID_CONFIG, 'The configuration is empty. Send {"compatibility": "FULL"}, for example.'
        )
    return stored


def validate_mode(given: object) -> str:
    """Validate the mode in a request, and return it in upper case. Raises Refusal."""
    return _choice("mode", given, MODES, Code.INVALID_MODE)


def _choice(name: str, given: object, choices: tuple[str, ...], code: Code) -> str:
    if not isinstance(given, str) or given.upper() not in choices:
        raise Refusal(code, f"Invalid {name}. Valid values are {', '.join(choices).lower()}")
    return given.upper()
