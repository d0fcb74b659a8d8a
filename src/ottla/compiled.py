"""Loads compiled builds of the per-record modules, when they are available.

`tools/compile.py` compiles these modules with mypyc. The output goes to `ottla/_compiled/` in a wheel, and to
`build/compiled/` in a checkout or the container image. Each build's name is a hash of its modules, flags and
sources, so a stale build is never loaded. Set `OTTLA_INTERPRETED=1` to run every module interpreted.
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
"""The modules to compile. See CONTRIBUTING.md for the rules that their code must follow."""
C_FLAGS = (
    "-O2 -g0 -fno-semantic-interposition --param=max-inline-insns-auto=300 --param=inline-unit-growth=300"
)
"""Raises the inlining limits, so that the compiler can inline small functions into loops."""
ROOT = __file__.rsplit(os.sep, 2)[0]
_FOLDERS = (f"{ROOT}/ottla/_compiled", f"{ROOT}/../build/compiled")
_LOADED: dict[str, ModuleType] = vars(sys).setdefault("_ottla_compiled_modules", {})
"""The compiled modules that this process has loaded. Kept in `sys`, which outlives this module."""


def source_of(module: str, root: str = ROOT) -> str:
    """Return the path to a module's source file."""
    return f"{root}/{module.replace('.', '/')}.py"


def build_sources(root: str) -> dict[str, bytes]:
    """Return the sources that the build depends on, by module.

    They include imported modules, because the compiler inlines constants and the layout of named tuples.
    `tools/compiled_types.py` checks that it inlines nothing from any other module.
    """
    sources = {module: _read(source_of(module, root)) for module in MODULES}
    lines = [line.lstrip() for text in sources.values() for line in text.splitlines() if b"from " in line]
    imported = {line.split()[1].decode() for line in lines if line.startswith(b"from ottla.")} - set(MODULES)
    return sources | {module: _read(source_of(module, root)) for module in sorted(imported)}


@cache
def build_name(root: str = ROOT) -> str:
    """Return the build name that matches the current sources in `root`."""
    options = repr((MODULES, C_FLAGS)).encode()
    return f"ottla_{source_hash(b''.join([options, *build_sources(root).values()])).hex()}"


@cache
def _builds() -> list[str]:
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

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in MODULES and not (name.startswith("ottla_") and name.endswith("__mypyc")):
            return None
        if any(sys.modules.get(loaded) is not module for loaded, module in list(_LOADED.items())):
            return None

        package = name.rpartition(".")[0].replace(".", "/")
        spec = PathFinder.find_spec(name, [f"{build}/{package}" for build in _builds()])
        if spec is not None and spec.origin is not None:
            spec.loader = _Loader(name, spec.origin)
        return spec


def install() -> None:
    """Make `import` prefer compiled modules."""
    if not os.environ.get("OTTLA_INTERPRETED"):
        sys.meta_path.insert(0, CompiledFinder)
