"""Decides whether a reader's `.proto` file can read a writer's messages without losing values."""

from collections.abc import Iterator
from typing import Any, Final

from google.protobuf.descriptor_pb2 import FieldDescriptorProto

from ottla.schemas.assumptions import ComparisonCache
from ottla.schemas.conflicts import Budget, Conflict, Rule
from ottla.schemas.protobuf.parse import File, defining_file

_WIDER: Final = {
    "bool": ("int32", "int64", "uint32", "uint64"),
    "int32": ("int64", "enum"),
    "uint32": ("int64", "uint64"),
    "sint32": ("sint64",),
    "enum": ("int32", "int64"),
    "string": ("bytes",),
}
"""Maps each writer type to the other reader types that can read all of its values unchanged."""
_NEW_FIELD: Final = "Keep the field, and add one with a new number."
_TYPE: Final = Rule(
    "FIELD_KIND_CHANGED",
    "{writer} writes {theirs}, which {reader} can't read as {ours}.",
    _NEW_FIELD,
    _NEW_FIELD,
)
_REPEATED: Final = Rule(
    "FIELD_LABEL_CHANGED",
    "{writer} can repeat it, but {reader} reads only one value.",
    _NEW_FIELD,
    _NEW_FIELD,
)
_NUMBER: Final = Rule(
    "FIELD_NUMBER_CHANGED",
    "it has the number {theirs} in {writer}, and {ours} in {reader}, so its values would be lost.",
    "Keep the number.",
    "Keep the number.",
)
_ENUM_NUMBER: Final = Rule(
    "ENUM_NUMBER_CHANGED",
    "it has the number {theirs} in {writer}, and {ours} in {reader}, so it would be read as another value.",
    "Keep the number, and add new values at the end.",
    "Keep the number, and add new values at the end.",
)
_REQUIRED: Final = Rule(
    "REQUIRED_FIELD_ADDED",
    "{reader} requires this field, but {writer} can omit it.",
    "Make it optional.",
    "Keep it required.",
)
_ONEOF: Final = Rule(
    "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
    "{writer} can set {fields} together, but {reader} keeps only one of them.",
    "Move at most one existing field into a new oneof.",
    "Keep these fields in their oneof.",
)
_MEMBER: Final = Rule(
    "ONEOF_FIELD_REMOVED",
    "{reader} is missing this oneof field, and would see the oneof as unset.",
    "Keep the field, and mark it as deprecated.",
    "Add the field outside of the oneof.",
)
_MESSAGE: Final = Rule(
    "MESSAGE_REMOVED",
    "{writer} defines this message, but {reader} does not.",
    "Keep the message, and don't rename it.",
    "Define it in another file, and import that with a reference.",
)
_PACKAGE: Final = Rule(
    "PACKAGE_CHANGED",
    "it is {theirs} in {writer}, and {ours} in {reader}.",
    "Keep the package.",
    "Keep the package.",
)


def compare(reader: File, writer: File, budget: Budget) -> Iterator[Conflict]:
    """Yield the reasons why `reader` can't read every message that `writer` defines."""
    ours = defining_file(reader.descriptor)
    theirs = defining_file(writer.descriptor)
    if ours.package != theirs.package:
        yield _PACKAGE.at("package", ours=ours.package, theirs=theirs.package)
    else:
        comparison = _Comparison(ours.pool, budget)
        yield from comparison.assumptions.conflicts(
            None, lambda: comparison.compare_scope(theirs.message_types_by_name.values())
        )


def can_read_field(ours: Any, theirs: Any, budget: Budget) -> bool:
    """Return whether the field `ours` can read every value that the field `theirs` writes."""
    comparison = _Comparison(ours.file.pool, budget)
    return not comparison.assumptions.conflicts(None, lambda: comparison.compare_field(ours, theirs))


class _Comparison:
    def __init__(self, pool: Any, budget: Budget) -> None:
        """Create a comparison, where `pool` contains the reader's file and its imports."""
        self._pool = pool
        self._budget = budget
        self.assumptions = ComparisonCache(budget)

    def compare_scope(self, written: Any) -> Iterator[Conflict]:
        """Compare all written messages, including nested messages, because a record can hold any of them."""
        for theirs in (message for message in written if not message.GetOptions().map_entry):
            try:
                ours = self._pool.FindMessageTypeByName(theirs.full_name)
            except KeyError:
                yield _MESSAGE.at(theirs.full_name)
            else:
                yield from self._compare_message(ours, theirs)
                yield from self.compare_scope(theirs.nested_types)

    def _compare_message(self, ours: Any, theirs: Any) -> list[Conflict]:
        pair = ours.full_name, theirs.full_name
        return self.assumptions.conflicts(pair, lambda: self._compare_fields(ours, theirs))

    def _compare_fields(self, reader: Any, writer: Any) -> Iterator[Conflict]:
        self._budget.spend(len(reader.fields))
        for ours in reader.fields:
            path = ours.full_name
            theirs = writer.fields_by_number.get(ours.number)
            namesake = writer.fields_by_name.get(ours.name)
            if namesake is not None and namesake.number != ours.number:
                yield _NUMBER.at(path, ours=ours.number, theirs=namesake.number)
            elif ours.is_required and (theirs is None or not theirs.is_required):
                yield _REQUIRED.at(path)
            elif theirs is not None:
                yield from self.compare_field(ours, theirs)

        for oneof in reader.oneofs:
            written = [found for f in oneof.fields if (found := writer.fields_by_number.get(f.number))]
            if len({(member.containing_oneof or member).name for member in written}) > 1:
                yield _ONEOF.at(oneof.full_name, fields=", ".join(member.name for member in written))
        for oneof in writer.oneofs:
            if len(oneof.fields) > 1:  # an `optional` field is a oneof with a single member
                lost = (member for member in oneof.fields if member.number not in reader.fields_by_number)
                yield from (_MEMBER.at(member.full_name) for member in lost)

    def compare_field(self, ours: Any, theirs: Any) -> Iterator[Conflict]:
        read = _kind(ours)
        written = _kind(theirs)
        is_closed = read == "enum" and ours.enum_type.is_closed and not _has_numbers(ours, theirs)
        if (
            (read != written and read not in _WIDER.get(written, ()))
            or is_closed
            or _name(ours) != _name(theirs)
        ):
            yield _TYPE.at(ours.full_name, ours=_describe(ours), theirs=_describe(theirs))
        elif theirs.is_repeated and not ours.is_repeated:
            yield _REPEATED.at(ours.full_name)
        elif ours.message_type is not None:
            yield from self._compare_message(ours.message_type, theirs.message_type)
        elif read == written == "enum":
            pair = ours.enum_type.full_name, theirs.enum_type.full_name, "enum"
            yield from self.assumptions.conflicts(
                pair, lambda: _compare_enums(ours.enum_type, theirs.enum_type)
            )


def _compare_enums(reader: Any, writer: Any) -> Iterator[Conflict]:
    for theirs in writer.values:
        if (ours := reader.values_by_name.get(theirs.name)) is not None and ours.number != theirs.number:
            yield _ENUM_NUMBER.at(f"{reader.full_name}.{ours.name}", ours=ours.number, theirs=theirs.number)


def _kind(field: Any) -> str:
    is_map = field.message_type is not None and field.message_type.GetOptions().map_entry
    return "map" if is_map else str(FieldDescriptorProto.Type.Name(field.type)).removeprefix("TYPE_").lower()


def _name(field: Any) -> str | None:
    """Return the name of a field's message type.

    Map fields return None, because a map entry is named after its field, which may be renamed.
    """
    return None if field.message_type is None or _kind(field) == "map" else str(field.message_type.full_name)


def _has_numbers(ours: Any, theirs: Any) -> bool:
    """Return whether the reader's enum defines all of the writer's values.

    This matters because a closed proto2 enum drops unknown values.
    """
    written = theirs.enum_type
    if written is None or not written.is_closed:
        return False
    return all(value.number in ours.enum_type.values_by_number for value in written.values)


def _describe(field: Any) -> str:
    if field.enum_type is None:
        return _name(field) or _kind(field)
    return f"enum {', '.join(value.name for value in field.enum_type.values)}"
