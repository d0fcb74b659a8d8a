"""Provides `record_scan.py` in its compiled form if there is one, and else interpreted.

The name of the compiled module contains a hash of its source, so a stale one is never found. It lies in
`ottla/_compiled/` of a wheel, and in `build/compiled/` of a checkout or the image (`tools/compile.py`).
"""

from importlib.machinery import PathFinder, SourceFileLoader
from importlib.util import module_from_spec, source_hash
from types import ModuleType
from typing import TYPE_CHECKING

__all__ = ["RecordScan", "scan_plain_batch"]

_PACKAGE = __file__.rsplit("/", 3)[0]
SOURCE = f"{_PACKAGE}/protocol/records/record_scan.py"
_FOLDERS = [f"{_PACKAGE}/_compiled", f"{_PACKAGE}/../../build/compiled"]


def compiled_name(source: str = SOURCE) -> str:
    """Return the name of the module that is compiled from the file `source` as it is now."""
    return f"record_scan_{source_hash(SourceFileLoader('', source).get_data(source)).hex()}"


def load_compiled(source: str = SOURCE) -> ModuleType | None:
    """Import the compiled form of the file `source`. Return None if there is none for this Python."""
    spec = PathFinder.find_spec(compiled_name(source), _FOLDERS)
    if spec is None or spec.loader is None:
        return None
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


if TYPE_CHECKING or (_compiled := load_compiled()) is None:
    from ottla.protocol.records.record_scan import RecordScan, scan_plain_batch
else:
    RecordScan = _compiled.RecordScan
    scan_plain_batch = _compiled.scan_plain_batch
