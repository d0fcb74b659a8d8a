"""Conversion errors that identify a value's field and type without revealing its content."""

from typing import Final, Self

from ottla.connect.api.errors import DataError

TOO_DEEP: Final = "The value is nested too deeply, or contains itself."
REQUIRED_NULL: Final = "Conversion error: null value for field that is required and has no default value"
UNKNOWN_FIELD: Final = "The schema does not have this field."
_NAME_LENGTH_MAX: Final = 64
_PATH_LENGTH_MAX: Final = 8


class InvalidValue(DataError):
    """A value can't be converted. As the error propagates, each enclosing struct adds its field name."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self._path: list[str] = []

    def within(self, field: object) -> Self:
        """Add the enclosing field to the error.

        A key that does not look like a field name may be record content, so it is shown as `*`.
        """
        is_name = isinstance(field, str) and field.isidentifier() and len(field) <= _NAME_LENGTH_MAX
        self._path = [str(field) if is_name else "*", *self._path[: _PATH_LENGTH_MAX - 1]]
        return self

    def __str__(self) -> str:
        return f"Field {'.'.join(self._path)}: {self.args[0]}" if self._path else str(self.args[0])


def type_name(value: object) -> str:
    """Return the name of a value's Python type."""
    return "null" if value is None else type(value).__name__


def invalid_type_error(expected: str, value: object) -> InvalidValue:
    """Return the error for a value whose type doesn't match its schema."""
    return InvalidValue(f"Invalid type for {expected}: {type_name(value)}")
