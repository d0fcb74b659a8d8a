"""Rejects constructs that pass mypy, but behave differently when compiled: `python -m tools.compiled_rules`.

This only reads the syntax, so it needs no compiler. CONTRIBUTING.md explains the rules that it can't check.
"""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

from ottla.compiled import MODULES, ROOT, source_of

_Problem = tuple[ast.expr | ast.stmt | ast.ExceptHandler, str]
_Function = ast.FunctionDef | ast.AsyncFunctionDef

_CONSUMERS = {
    "all",
    "any",
    "max",
    "min",
    "next",
    "sorted",
    "sum",
    "dict",
    "frozenset",
    "list",
    "set",
    "tuple",
}
"""The functions whose generator argument mypyc compiles without changing its meaning."""
_CONSUMING_METHODS = {"extend", "join", "update"}
_ATTRIBUTE_HOOKS = {"__getattr__", "__getattribute__", "__setattr__"}
_COROUTINES = {"ottla.client.consuming.raw_iterator": "__anext__"}
"""The only compiled coroutine, which has its own tests."""
_MOVE_IT = "Move it to an interpreted module."


def problems(module: str, source: str) -> list[str]:
    """Return a line for each violation in a module, with its position and its remedy."""
    tree = ast.parse(source)
    found = list(_in_compiled_module(module, tree) if module in MODULES else _compiled_bases(tree))

    found.sort(key=lambda problem: problem[0].lineno)
    return [f"{source_of(module, 'src')}:{node.lineno}: {text}" for node, text in found]


def _compiled_bases(tree: ast.Module) -> Iterator[_Problem]:
    """Find interpreted subclasses of compiled classes, whose instances compiled code would reject."""
    compiled = {
        alias.asname or alias.name
        for node in ast.walk(tree)
        if isinstance(node, ast.ImportFrom) and node.module in MODULES
        for alias in node.names
    }
    for node in ast.walk(tree):
        for base in node.bases if isinstance(node, ast.ClassDef) else []:
            if (name := ast.unparse(base).partition("[")[0]) in compiled:
                yield base, f"{name} is compiled, so an interpreted class can't inherit from it."


def _in_compiled_module(module: str, tree: ast.Module) -> Iterator[_Problem]:
    yield from _generator_expressions(tree)
    for node in ast.walk(tree):
        yield from _reflection(node)
        yield from _skipped_code(node)
        yield from _unsafe_pauses(node)
        if isinstance(node, _Function):
            yield from _in_function(module, node)
        elif isinstance(node, ast.ClassDef):
            yield from _in_class(node)


def _generator_expressions(tree: ast.Module) -> Iterator[_Problem]:
    consumed = [
        call.args[0]
        for call in ast.walk(tree)
        if isinstance(call, ast.Call) and call.args and _consumes_generator(call.func)
    ]
    for node in ast.walk(tree):
        if isinstance(node, ast.GeneratorExp) and node not in consumed:
            yield node, "mypyc would turn this generator into a list. Write a list or a loop."


def _consumes_generator(function: ast.expr) -> bool:
    if isinstance(function, ast.Attribute):
        return function.attr in _CONSUMING_METHODS
    return isinstance(function, ast.Name) and function.id in _CONSUMERS


def _reflection(node: ast.AST) -> Iterator[_Problem]:
    match node:
        case ast.Attribute(attr="__annotations__" | "__dict__" | "__slots__") | ast.Call(ast.Name("vars")):
            yield node, "A compiled class doesn't list its fields. Name them in the code."
        case ast.Call(ast.Name("copy" | "deepcopy") | ast.Attribute(ast.Name("copy"))):
            yield node, "A compiled object can't be copied. Call its constructor."


def _skipped_code(node: ast.AST) -> Iterator[_Problem]:
    match node:
        case ast.If(ast.UnaryOp(ast.Not(), ast.Name("TYPE_CHECKING")), body=[skipped, *_]) | ast.If(
            ast.Name("TYPE_CHECKING"), orelse=[skipped, *_]
        ):
            yield skipped, f"mypyc can't compile code that mypy skips. {_MOVE_IT}"


def _unsafe_pauses(node: ast.AST) -> Iterator[_Problem]:
    match node:
        case ast.ExceptHandler():
            text = "A compiled generator would leak this exception to its caller. Yield after the block."
        case ast.Try(finalbody=[_, *_]):
            text = f"A compiled generator skips `finally` if it is dropped. {_MOVE_IT}"
        case ast.With():
            text = f"A compiled generator doesn't exit `with` if it is dropped. {_MOVE_IT}"
        case _:
            return

    for pause in ast.walk(node):
        if isinstance(pause, ast.Yield | ast.YieldFrom):
            yield pause, text


def _in_class(class_: ast.ClassDef) -> Iterator[_Problem]:
    methods = {node.name: node for node in class_.body if isinstance(node, _Function)}
    if "__len__" in methods and "__bool__" not in methods:
        yield methods["__len__"], "Compiled code can take an empty instance for true. Define `__bool__` too."
    for name in _ATTRIBUTE_HOOKS & methods.keys():
        yield methods[name], f"Compiled code bypasses {name}. {_MOVE_IT}"


def _in_function(module: str, function: _Function) -> Iterator[_Problem]:
    if isinstance(function, ast.AsyncFunctionDef) and _COROUTINES.get(module) != function.name:
        yield function, f"`inspect` and asyncio don't recognize a compiled coroutine. {_MOVE_IT}"

    caught: dict[str, str] = {}
    for node in ast.walk(function):
        match node:
            case ast.FunctionDef() if node is not function:
                yield node, "A compiled closure can keep its variables alive in a cycle. Don't nest it."
            case ast.ExceptHandler(type=ast.expr() as classes, name=str(name)):
                if caught.setdefault(name, ast.dump(classes)) != ast.dump(classes):
                    yield node, f"A compiled variable has one type, and `{name}` has another. Rename it."


def main() -> int:
    lines = []
    for path in sorted(Path(ROOT).glob("ottla/**/*.py")):
        module = ".".join(path.relative_to(ROOT).with_suffix("").parts)
        lines += problems(module, path.read_text(encoding="utf-8"))

    print("\n".join(lines) or f"The {len(MODULES)} compiled modules follow the rules.")
    return 1 if lines else 0


if __name__ == "__main__":
    sys.exit(main())
