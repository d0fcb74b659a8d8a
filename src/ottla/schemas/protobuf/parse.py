"""Parses and validates a `.proto` file, given either as text or as a base64-encoded descriptor."""

from base64 import b64encode
from typing import Any, NamedTuple

from google.protobuf.descriptor_pool import DescriptorPool

from ottla.schemas.errors import InvalidSchema, shown
from ottla.schemas.parsed import Dependencies, Parsed
from ottla.schemas.protobuf.canonical_form import canonicalize
from ottla.schemas.protobuf.compiler import FILE_NAME, compile_file, decode_file_descriptor
from ottla.schemas.protobuf.write import write


class File(NamedTuple):
    """A compiled `.proto` file."""

    descriptor: Any
    """The file's `FileDescriptor`, in its own descriptor pool."""
    serialized: str
    """The file's `FileDescriptorProto`, encoded as base64."""


def parse(text: str, dependencies: Dependencies) -> Parsed:
    """Parse a Protobuf schema. Raises InvalidSchema.

    The stored text keeps its comments, but comments are not part of the schema's identity.
    """
    files = compile_file(text, dependencies)
    if decode_file_descriptor(text) is not None:  # many clients can only read text
        text = write(files[-1], _pool_of(files))
        files = compile_file(text, dependencies)

    file = files[-1]
    descriptor = _pool_of(files).FindFileByName(FILE_NAME)
    if not (file.message_type or file.enum_type or file.extension or file.service or file.dependency):
        raise InvalidSchema("it doesn't define any messages.")
    name = ".".join(filter(None, (file.package, file.message_type[0].name))) if file.message_type else None

    identity = _base64(canonicalize(file, normalizes=False))
    normalized = _base64(canonicalize(file, normalizes=True))
    return Parsed("PROTOBUF", text, text, identity, normalized, name, File(descriptor, _base64(file)))


def defining_file(descriptor: Any) -> Any:
    """Return the file that defines the message types for a schema's records.

    As in Confluent's registry, a file without types stands for the one that it exports with `import public`.
    """
    has_types = descriptor.message_types_by_name or descriptor.enum_types_by_name
    exported = descriptor.public_dependencies
    return exported[0] if len(exported) == 1 and not has_types else descriptor


def _pool_of(files: list[Any]) -> Any:
    pool = DescriptorPool()
    try:
        for proto in files:
            pool.Add(proto)
    except TypeError as error:
        raise InvalidSchema(f"{shown(error)}.") from None
    return pool


def _base64(file: Any) -> str:
    return b64encode(file.SerializeToString(deterministic=True)).decode()
