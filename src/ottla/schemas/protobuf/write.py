"""Writes a `FileDescriptorProto` as the text of a `.proto` file."""

from collections.abc import Iterable, Iterator
from io import StringIO
from typing import Any, Final

from google.protobuf import text_format
from google.protobuf.descriptor_pb2 import Edition, FieldDescriptorProto
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.text_encoding import CEscape

_Field: Final[Any] = FieldDescriptorProto
Lines = Iterator[str]


def write(file: Any, pool: Any) -> str:
    """Return the source text of `file`. `pool` contains its imports, which define any custom options."""
    return "".join(f"{line}\n" for line in _Writer(file, pool).file_lines())


class _Writer:
    def __init__(self, file: Any, pool: Any) -> None:
        self._file = file
        self._pool = pool
        self._syntax = file.syntax or "proto2"

    def file_lines(self) -> Lines:
        file = self._file
        edition = Edition.Name(file.edition).removeprefix("EDITION_")
        yield f'edition = "{edition}";' if self._syntax == "editions" else f'syntax = "{self._syntax}";'
        if file.package:
            yield f"package {file.package};"
        for index, name in enumerate(file.dependency):
            kind = "public " * (index in file.public_dependency) + "weak " * (index in file.weak_dependency)
            yield f"import {kind}{_quoted(name)};"
        yield from self._statements(file)

        for line in self._definitions(file, file.message_type, file.extension):
            yield from ("", line) if line[0].isalpha() else (line,)
        for service in file.service:
            methods = (line for method in service.method for line in self._method(method))
            yield from _block(f"service {service.name}", self._statements(service), methods)

    def _definitions(self, scope: Any, messages: Any, fields: Any) -> Lines:
        """Write the definitions in a file or message.

        The message type of a map or a group is written as part of its field, and not separately.
        """
        groups = {field.type_name.rpartition(".")[2] for field in fields if field.type == _Field.TYPE_GROUP}
        for message in messages:
            if not message.options.map_entry and message.name not in groups:
                yield from _block(f"message {message.name}", self._message(message))
        for enum in scope.enum_type:
            values = (
                f"{value.name} = {value.number}{_brackets(self._options(value))};" for value in enum.value
            )
            yield from _block(f"enum {enum.name}", self._statements(enum), values, self._reserved(enum, 0))
        for field in scope.extension:
            yield from _block(f"extend {field.extendee}", self._field(field, messages))

    def _message(self, message: Any) -> Lines:
        yield from self._statements(message)
        yield from self._reserved(message, 1)
        for span in message.extension_range:
            yield f"extensions {span.start} to {span.end - 1}{_brackets(self._options(span))};"

        written: set[int] = set()
        for field in message.field:
            if (index := _oneof_index(field)) is None:
                yield from self._field(field, message.nested_type)
            elif index not in written:
                written.add(index)
                oneof = message.oneof_decl[index]
                members = [f for f in message.field if _oneof_index(f) == index]
                lines = (line for member in members for line in self._field(member, message.nested_type))
                yield from _block(f"oneof {oneof.name}", self._statements(oneof), lines)
        yield from self._definitions(message, message.nested_type, [*message.field, *message.extension])

    def _field(self, field: Any, siblings: Any) -> Lines:
        tail = f"= {field.number}{_brackets([*_pseudo_options(field), *self._options(field)])}"
        simple_name = field.type_name.rpartition(".")[2]
        own = next((sibling for sibling in siblings if sibling.name == simple_name), None)
        if own is not None and field.type == _Field.TYPE_GROUP:
            yield from _block(f"{self._label(field)}group {own.name} {tail}", self._message(own))
        elif own is not None and self._is_map(field):
            yield f"map<{', '.join(map(_type, own.field))}> {field.name} {tail};"
        else:
            yield f"{self._label(field)}{_type(field)} {field.name} {tail};"

    def _is_map(self, field: Any) -> bool:
        is_message = field.type == _Field.TYPE_MESSAGE
        return bool(
            is_message and self._pool.FindMessageTypeByName(field.type_name[1:]).GetOptions().map_entry
        )

    def _label(self, field: Any) -> str:
        is_implied = self._syntax != "proto2" or _oneof_index(field) is not None
        if field.label == _Field.LABEL_OPTIONAL and is_implied and not field.proto3_optional:
            return ""
        return f"{_Field.Label.Name(field.label).removeprefix('LABEL_').lower()} "

    def _method(self, method: Any) -> Lines:
        request = "stream " * method.client_streaming + method.input_type
        response = "stream " * method.server_streaming + method.output_type
        head = f"rpc {method.name}({request}) returns ({response})"
        yield from _block(head, self._statements(method)) if method.HasField("options") else [f"{head};"]

    def _reserved(self, scope: Any, past_end: int) -> Lines:
        for span in scope.reserved_range:
            last = span.end - past_end
            yield f"reserved {span.start};" if last == span.start else f"reserved {span.start} to {last};"
        for name in scope.reserved_name:
            yield f"reserved {name if self._syntax == 'editions' else _quoted(name)};"

    def _statements(self, described: Any) -> Lines:
        return (f"option {option};" for option in self._options(described))

    def _options(self, described: Any) -> Lines:
        options = described.options
        try:  # only this pool's class knows about the custom options
            class_ = GetMessageClass(self._pool.FindMessageTypeByName(options.DESCRIPTOR.full_name))
        except KeyError:
            class_ = type(options)
        for option, value in class_.FromString(options.SerializeToString()).ListFields():
            name = f"({option.full_name})" if option.is_extension else option.name
            for item in value if option.is_repeated else [value]:
                text = StringIO()
                text_format.PrintFieldValue(option, item, text, as_one_line=True)
                yield f"{name} = {text.getvalue().strip()}"


def _pseudo_options(field: Any) -> Lines:
    if field.HasField("default_value"):
        text = field.default_value  # a default of type bytes is already escaped
        forms = {_Field.TYPE_STRING: _quoted(text), _Field.TYPE_BYTES: f'"{text}"'}
        yield f"default = {forms.get(field.type, text)}"
    first, *others = field.name.split("_")
    if field.json_name not in ("", first + "".join(word[:1].upper() + word[1:] for word in others)):
        yield f"json_name = {_quoted(field.json_name)}"


def _oneof_index(field: Any) -> int | None:
    return field.oneof_index if field.HasField("oneof_index") and not field.proto3_optional else None


def _type(field: Any) -> str:
    return str(field.type_name or _Field.Type.Name(field.type).removeprefix("TYPE_").lower())


def _block(head: str, *parts: Iterable[str]) -> Lines:
    yield f"{head} {{"
    yield from (f"  {line}" for part in parts for line in part)
    yield "}"


def _brackets(options: Iterable[str]) -> str:
    return f" [{text}]" if (text := ", ".join(options)) else ""


def _quoted(text: str) -> str:
    return f'"{CEscape(text.encode(), as_utf8=False)}"'
