"""Tests that a node's components don't depend on the node that contains them."""

import ast
from graphlib import TopologicalSorter
from pathlib import Path

from tests.support.paths import ROOT

SOURCES = ROOT / "src"


def imports(file: Path) -> set[str]:
    """Return the names that may be imported modules, also in functions and under TYPE_CHECKING."""
    statements = [each for each in ast.walk(ast.parse(file.read_text())) if isinstance(each, ast.ImportFrom)]
    modules = {f"{each.module}" for each in statements}
    return modules | {f"{each.module}.{alias.name}" for each in statements for alias in each.names}


def test_node_modules_have_no_import_cycles_even_for_type_checking() -> None:
    files = (SOURCES / "ottla/server/node").rglob("*.py")
    graph = {".".join(file.relative_to(SOURCES).with_suffix("").parts): imports(file) for file in files}
    order = list(TopologicalSorter(graph).static_order())  # raises CycleError
    assert order.index("ottla.server.node.monitoring.scrapes") < order.index("ottla.server.node.node")
