"""Runs `protoc` in a child process, so that a hostile file can't harm the caller.

This is the only I/O in the `schemas` package.
"""

import binascii
import os
import re
import subprocess
import sys
from base64 import b64decode
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.message import DecodeError

from ottla.schemas.errors import Code, InvalidSchema, Refusal, shown
from ottla.schemas.parsed import Dependencies
from ottla.schemas.protobuf.canonical_form import mark_map_entries, restore_map_entries

FILE_NAME: Final = "default"
"""The file name that a schema is compiled under, since a registered schema doesn't have one."""
_TIMEOUT_S: Final = 10
_ERRORS_MAX: Final = 5
_RELATIVE_PATH: Final = re.compile(r"(?:\w[\w.+-]{0,200}/){0,30}\w[\w.+-]{0,200}", re.ASCII)
_NO_ERROR: Final = re.compile(r"^W\d{4} |^WARNING|: warning: ")
_PROTOC: Final = """
import os, sys
if sys.platform == "linux":  # macOS refuses this limit, and Windows lacks it
    import resource
    resource.setrlimit(resource.RLIMIT_DATA, (2**30, 2**30))
sys.path.append(sys.argv[1])
from grpc_tools._protoc_compiler import run_main
sys.exit(run_main([os.fsencode(argument) for argument in sys.argv[1:]]))
"""


def compile_file(text: str, dependencies: Dependencies) -> list[Any]:
    """Compile `text`, and return a `FileDescriptorProto` for each imported file, then one for `text`.

    Any of the schemas may also be a base64-encoded descriptor. Raises InvalidSchema.
    """
    tools = _folder_of("grpc_tools")
    google_types = _folder_of("google.type")
    includes = ("files", tools / "_proto", f"google/type={google_types}", Path(__file__).parent / "built_in")
    command = [
        sys.executable,
        "-IS",
        "-c",
        _PROTOC,
        str(tools.parent),
        *(f"-I{include}" for include in includes),
    ]
    command += ["--descriptor_set_in=in", "--descriptor_set_out=out", "--include_imports", FILE_NAME]

    try:
        with TemporaryDirectory(prefix="ottla-") as directory:
            _write(Path(directory), [*dependencies, (FILE_NAME, text)])
            process = subprocess.run(
                command, cwd=directory, capture_output=True, timeout=_TIMEOUT_S, check=False
            )
            if process.returncode != 0:
                raise InvalidSchema(_reason(process.stderr.decode(errors="replace")))
            files = list(FileDescriptorSet.FromString(Path(directory, "out").read_bytes()).file)
    except (subprocess.TimeoutExpired, DecodeError):
        raise InvalidSchema("it is too large or nested too deeply to be compiled.") from None
    except OSError as error:
        raise Refusal(Code.STORE_ERROR, f"Protobuf's compiler can't run: {error.strerror}.") from None

    for file in files:
        restore_map_entries(file)
    return files


def decode_file_descriptor(text: str) -> Any:
    """Decode a `FileDescriptorProto` from base64. Return None if `text` is not such a descriptor."""
    try:
        return FileDescriptorProto.FromString(b64decode(text, validate=True)) if text else None
    except (binascii.Error, ValueError, DecodeError):
        return None


def _write(directory: Path, files: Dependencies) -> None:
    serialized = FileDescriptorSet()
    (directory / "files").mkdir()
    for name, text in files:
        if not _RELATIVE_PATH.fullmatch(name):
            raise InvalidSchema(
                f"the name of the reference {shown(name)} is not a path such as lab/unit.proto."
            )
        if (file := decode_file_descriptor(text)) is not None:
            file.name = name
            serialized.file.append(file)
            continue

        path = directory / "files" / name
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("xb") as output:
                output.write(mark_map_entries(text).encode(errors="replace"))
        except (FileExistsError, NotADirectoryError):
            raise InvalidSchema(f"the name {shown(name)} is taken by another file or directory.") from None
    (directory / "in").write_bytes(serialized.SerializeToString())


def _reason(output: str) -> str:
    lines = [line for line in output.splitlines() if not _NO_ERROR.search(line)][:_ERRORS_MAX]
    text = " ".join(re.sub(rf"^(?:files/)?{FILE_NAME}:(\d+):\d+:", r"line \1:", line)[:300] for line in lines)
    advice = " Register each imported file, and add a reference with its name." * ("not found" in text)
    return (text or "Protobuf's compiler failed.") + advice


def _folder_of(package: str) -> Path:
    spec = find_spec(package)
    if spec is None or not spec.submodule_search_locations:
        raise ModuleNotFoundError(name=package)
    # Use `abspath`, because it doesn't resolve symlinks.
    return Path(os.path.abspath(next(iter(spec.submodule_search_locations))))  # noqa: PTH100
