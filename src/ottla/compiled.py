"""Loads modules that mypyc has compiled, when a build of them is available.

There are two builds, and a process loads only one of them:

- The standard build has the modules that touch every record. `tools/compile.py` writes it to
  `ottla/_compiled/` in a wheel, and to `build/compiled/` in a checkout or the container image.
- The wide build also has a node's request path. `tools/compile_wide.py` writes it to `build/nodes/` in the
  image, where only nodes load it. In a checkout it goes to `build/wide/`, and `OTTLA_WIDE=1` selects it.

A build's name is a hash of its modules, flags and sources, so a stale build is never loaded. Set
`OTTLA_INTERPRETED=1` to run every module interpreted.
"""

from __future__ import annotations

import os
import sys
from functools import cache
from importlib.machinery import ExtensionFileLoader, ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import source_hash
from types import ModuleType

MODULES = (
    "ottla.protocol.murmur2",
    "ottla.protocol.records.varints",
    "ottla.protocol.records.record_scan",
    "ottla.protocol.records.record_spans",
    "ottla.protocol.records.record_encoding",
    "ottla.server.core.log.compaction.offset_map",
    "ottla.server.core.state_machine.replay_queue",
    "ottla.client.consuming.raw_iterator",
    "ottla.client.core.consumer.decoding",
    "ottla.client.core.producer.appender",
    "ottla.client.core.producer.batch",
    "ottla.client.core.producer.partition_queue",
    "ottla.client.core.producer.partitioner",
)
"""The modules of the standard build. See CONTRIBUTING.md for the rules that their code must follow."""
C_FLAGS = (
    "-O3 -g0 -fno-semantic-interposition --param=max-inline-insns-auto=300 --param=inline-unit-growth=300"
)
"""The flags for `MODULES`. The raised limits let the compiler inline small functions into loops."""

_REQUEST_PATH = {
    "protocol.records": "batch batch_builder",
    "protocol.wire": "coordinator_records headers message primitives",
    "protocol.wire.messages": (
        "fetch_request fetch_response produce_request produce_response "
        "offset_commit_key offset_commit_request offset_commit_response offset_commit_value"
    ),
    "net": "connection",
    "server.network": "connection loop_batch waiting_requests waiting_responses",
    "server.requests": "context offset_commits pipeline request_metrics",
    "server.requests.apis.data": "fetch produce",
    "server.requests.apis.groups": "offset_commit",
    "server.requests.data": (
        "fetch_params fetch_permissions fetch_response_frame implicit_sessions large_frame produced_batch"
    ),
    "server.requests.fast": "gathered_produce repeated_produce",
    "server.core.groups": "apply context machine offsets.commit records",
    "server.core.log": "flusher leader_epochs partition_log readable_log",
    "server.core.log.batches": "assigned_offsets incoming",
    "server.core.log.producers": "entry producer_log rules state",
    "server.core.log.segments": "read_plan segments",
    "server.core.replication": (
        "ack_waiters append_steps follower follower_state leader throttle "
        "fetch_plan fetch_session_handler fetch_sessions"
    ),
    "server.core.state_machine": "decision deferred maps",
    "server.runtime": "machine_runner",
    "server.runtime.coordinators": "coordinator_log coordinators",
    "server.runtime.disk": "descriptors local_file",
    "server.runtime.loop": "clock deadlines",
    "server.runtime.partitions": "fetching follower_effects partition partitions",
}
"""The modules that a fetch, a write or an offset commit passes through, by package."""
WIDE_MODULES = (
    *MODULES,
    *(f"ottla.{path}.{name}" for path, names in _REQUEST_PATH.items() for name in names.split()),
)
"""The modules of the wide build."""
WIDE_C_FLAGS = "-O1 -g0"
"""The flags for the request path. `C_FLAGS` wouldn't make it faster, and take five times as long."""
WIDE_SOURCES = "sources.txt"
"""The file, beside the wide builds, that lists every module that the compiler read for the latest one."""

ROOT = __file__.rsplit(os.sep, 2)[0]
_FOLDERS = (f"{ROOT}/ottla/_compiled", f"{ROOT}/../build/compiled")
_LOADED: dict[str, ModuleType] = vars(sys).setdefault("_ottla_compiled_modules", {})
"""The compiled modules that this process has loaded. Kept in `sys`, which outlives this module."""


def source_of(module: str, root: str = ROOT) -> str:
    """Return the path to a module's source file."""
    return f"{root}/{module.replace('.', '/')}.py"


def standard_sources(root: str) -> dict[str, bytes]:
    """Return the sources of the standard build, by module.

    They include imported modules, because the compiler inlines constants and the layout of named tuples.
    `tools/compiled_types.py` checks that it inlines nothing from any other module.
    """
    sources = {module: _read(source_of(module, root)) for module in MODULES}
    lines = [line.lstrip() for text in sources.values() for line in text.splitlines() if b"from " in line]
    imported = {line.split()[1].decode() for line in lines if line.startswith(b"from ottla.")} - set(MODULES)
    return sources | {module: _read(source_of(module, root)) for module in sorted(imported)}


@cache
def build_name(root: str = ROOT) -> str:
    """Return the name of the standard build that matches the current sources in `root`."""
    return _name((MODULES, C_FLAGS), list(standard_sources(root).values()))


def wide_build_name(folder: str, root: str = ROOT) -> str:
    """Return the name of the wide build in `folder` that would match the current sources in `root`."""
    paths = _read(f"{folder}/{WIDE_SOURCES}").decode().splitlines()
    return _name((WIDE_MODULES, C_FLAGS, WIDE_C_FLAGS), [_read(f"{root}/{path}") for path in paths])


def _name(options: tuple[object, ...], sources: list[bytes]) -> str:
    return f"ottla_{source_hash(b''.join([repr(options).encode(), *sources])).hex()}"


@cache
def _standard_builds() -> list[str]:
    """Return the build directories that existed when the first compiled module was imported.

    A build that finishes later must be ignored, because compiled modules can't call interpreted ones.
    """
    return list(filter(os.path.isdir, (f"{folder}/{build_name()}" for folder in _FOLDERS)))


def _read(path: str) -> bytes:
    try:
        return SourceFileLoader("", path).get_data(path)
    except OSError:  # the program was packaged without its sources
        return b""


class _Loader(ExtensionFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        _LOADED[self.name] = module


class CompiledFinder:
    """An import finder for the compiled modules and the shared library that contains their code.

    Some test tools remove modules from `sys.modules` and import them again. Compiled code can only be loaded
    once and would keep using the old classes, so from then on all imports fall back to the interpreted
    modules.
    """

    modules = frozenset(MODULES)
    wide_build: str | None = None
    """The directory of the wide build, if this process uses it."""

    @classmethod
    def find_spec(cls, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in cls.modules and not (name.startswith("ottla_") and name.endswith("__mypyc")):
            return None
        if any(sys.modules.get(loaded) is not module for loaded, module in list(_LOADED.items())):
            return None

        package = name.rpartition(".")[0].replace(".", "/")
        builds = _standard_builds() if cls.wide_build is None else [cls.wide_build]
        spec = PathFinder.find_spec(name, [f"{build}/{package}" for build in builds])
        if spec is not None and spec.origin is not None:
            spec.loader = _Loader(name, spec.origin)
        return spec


def install() -> None:
    """Make `import` prefer compiled modules."""
    if not os.environ.get("OTTLA_INTERPRETED"):
        sys.meta_path.insert(0, CompiledFinder)


def use_wide_build() -> None:
    """Load the wide build instead of the standard one, if this installation has one for its sources.

    Exits if `OTTLA_WIDE` asks for a checkout's wide build, and that build is stale. Raises RuntimeError if it
    is too late, because one of the build's modules has already been imported.
    """
    if CompiledFinder not in sys.meta_path or CompiledFinder.wide_build is not None:
        return

    is_requested = bool(os.environ.get("OTTLA_WIDE"))
    folder = f"{ROOT}/../build/{'wide' if is_requested else 'nodes'}"
    build = f"{folder}/{wide_build_name(folder)}"
    if not os.path.isdir(build):
        if is_requested and os.path.isdir(folder):
            sys.exit("OTTLA_WIDE is set, but the wide build is stale. Run `make wide` first.")
        return

    if imported := [name for name in WIDE_MODULES if name in sys.modules]:
        raise RuntimeError(f"The wide build must be chosen before {imported[0]} is imported.")
    CompiledFinder.modules = frozenset(WIDE_MODULES)
    CompiledFinder.wide_build = build
