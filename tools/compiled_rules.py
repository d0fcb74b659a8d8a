"""Rejects constructs that pass mypy, but behave differently when compiled: `python -m tools.compiled_rules`.

This only reads the syntax, so it needs no compiler. CONTRIBUTING.md explains the rules that it can't check.
"""

import ast
import sys
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path

from ottla.compiled import ROOT, WIDE_MODULES, source_of

_Problem = tuple[ast.expr | ast.stmt | ast.ExceptHandler, str]
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_CONSUMERS = {
    "all",
    "any",
    "dict",
    "frozenset",
    "list",
    "max",
    "min",
    "next",
    "set",
    "sorted",
    "sum",
    "tuple",
}
"""The functions whose generator argument mypyc compiles without changing its meaning."""
_CONSUMING_METHODS = {"extend", "join", "update"}
_ATTRIBUTE_HOOKS = {"__getattr__", "__getattribute__", "__setattr__"}
_COROUTINES = {"ottla.client.consuming.raw_iterator": "__anext__"}
"""The only compiled coroutine, which has its own tests."""
_NODE_PACKAGES = ("ottla.net.", "ottla.protocol.", "ottla.server.")


def problems(module: str, source: str) -> list[str]:
    """Return a line for each violation in a module, with its position and its remedy."""
    tree = ast.parse(source)
    found: list[_Problem] = []
    if module in WIDE_MODULES or module.startswith(_NODE_PACKAGES):
        found += _reflection(tree, is_compiled=module in WIDE_MODULES)

    if module not in WIDE_MODULES:
        found += _compiled_bases(tree)
    else:
        found += _generator_expressions(tree)
        found += _conditional_imports(tree)
        found += _suspensions(tree)
        for node in ast.walk(tree):
            if isinstance(node, _FUNCTIONS):
                found += _function_problems(module, node)
            elif isinstance(node, ast.ClassDef):
                found += _class_problems(node)

    found.sort(key=lambda problem: problem[0].lineno)
    return [f"{source_of(module, 'src')}:{node.lineno}: {text}" for node, text in found]


def _reflection(tree: ast.Module, *, is_compiled: bool) -> Iterator[_Problem]:
    """Check any module of a node. In an interpreted one, only `self` is certain not to be compiled."""
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(value=subject, attr="__annotations__" | "__slots__"):
                remedy = "A compiled class doesn't list its fields. Name them, as `Message.FIELDS` does."
            case ast.Attribute(value=subject, attr="__dict__") | ast.Call(ast.Name("vars"), [subject]) if (
                is_compiled
            ):
                remedy = "A compiled object has no dictionary. Name its fields, as `Message.FIELDS` does."
            case ast.Call(
                ast.Name("copy" | "deepcopy") | ast.Attribute(ast.Name("copy"), "copy" | "deepcopy"),
                [subject],
            ):
                remedy = "Most compiled objects can't be copied. Call the constructor."
            case _:
                continue

        if is_compiled or ast.unparse(subject) != "self":
            yield node, remedy


def _compiled_bases(tree: ast.Module) -> Iterator[_Problem]:
    """Find interpreted classes whose instances compiled code would reject, including exceptions."""
    closed = _imported_closed_classes(ast.walk(tree))
    for node in ast.walk(tree):
        if isinstance(node, ast.ClassDef):
            bases = {ast.unparse(base).partition("[")[0] for base in node.bases}
            for name in bases & closed if "Protocol" not in bases else ():
                yield node, f"{name} is compiled, and needs `@mypyc_attr(allow_interpreted_subclasses=True)`."


def _imported_closed_classes(nodes: Iterable[ast.AST]) -> set[str]:
    return {
        alias.asname or alias.name
        for node in nodes
        if isinstance(node, ast.ImportFrom) and node.module in WIDE_MODULES
        for alias in node.names
        if alias.name in _closed_classes(node.module)
    }


@cache
def _closed_classes(module: str) -> set[str]:
    """Return the classes in a compiled module's namespace that only compiled classes may inherit from."""
    statements = ast.parse(Path(source_of(module)).read_text(encoding="utf-8")).body
    return _imported_closed_classes(statements) | {
        node.name
        for node in statements
        if isinstance(node, ast.ClassDef)
        and not any("allow_interpreted_subclasses" in ast.unparse(line) for line in node.decorator_list)
    }


def _generator_expressions(tree: ast.Module) -> Iterator[_Problem]:
    consumed = [
        call.args[0]
        for call in ast.walk(tree)
        if isinstance(call, ast.Call) and call.args and _consumes_generator(call.func)
    ]
    for node in ast.walk(tree):
        if isinstance(node, ast.GeneratorExp) and node not in consumed:
            yield (
                node,
                "mypyc would turn this generator into a list. Write a list, a loop or a generator function.",
            )


def _consumes_generator(function: ast.expr) -> bool:
    if isinstance(function, ast.Attribute):
        return function.attr in _CONSUMING_METHODS
    return isinstance(function, ast.Name) and function.id in _CONSUMERS


def _conditional_imports(tree: ast.Module) -> Iterator[_Problem]:
    for node in ast.walk(tree):
        match node:
            case ast.If(test=ast.UnaryOp(ast.Not(), ast.Name("TYPE_CHECKING"))):
                yield node, "mypyc can't compile code that mypy skips. Move it to an interpreted module."
            case ast.If(test=ast.Name("TYPE_CHECKING"), orelse=[skipped, *_]):
                yield skipped, "mypyc can't compile code that mypy skips. Move it to an interpreted module."


def _suspensions(tree: ast.Module) -> Iterator[_Problem]:
    """Find the places where a compiled generator can't pause safely."""
    for node in ast.walk(tree):
        match node:
            case ast.ExceptHandler():
                remedy = (
                    "A compiled generator would leak this exception to its caller. Yield after the block."
                )
            case ast.Try(finalbody=[_, *_]):
                remedy = (
                    "A compiled generator skips `finally` if it is dropped. Move it to an interpreted module."
                )
            case ast.With(items) if not all(ast.unparse(item).startswith("suppress(") for item in items):
                remedy = "A compiled generator doesn't exit `with` if it is dropped. Yield outside the block."
            case _:
                continue

        yield from (
            (pause, remedy) for pause in ast.walk(node) if isinstance(pause, ast.Yield | ast.YieldFrom)
        )


def _class_problems(class_: ast.ClassDef) -> Iterator[_Problem]:
    methods = {node.name: node for node in class_.body if isinstance(node, _FUNCTIONS)}
    if "__len__" in methods and "__bool__" not in methods:
        yield methods["__len__"], "Compiled code can take an empty instance for true. Define `__bool__` too."
    for name in _ATTRIBUTE_HOOKS & methods.keys():
        yield methods[name], f"Compiled code bypasses {name}. Move the class to an interpreted module."


def _function_problems(module: str, function: ast.FunctionDef | ast.AsyncFunctionDef) -> Iterator[_Problem]:
    if isinstance(function, ast.AsyncFunctionDef) and _COROUTINES.get(module) != function.name:
        yield function, "A compiled coroutine isn't a real one. Move it to an interpreted module."

    if _is_handler(module, function) and _runs_in_steps(function):
        yield function, "The pipeline doesn't recognize a compiled generator. Don't compile this handler."

    for closure in _closures(function)[1:]:
        yield closure, "Compiled lambdas keep each other's variables alive. Move one to another function."

    caught: dict[str, str] = {}
    for node in ast.walk(function):
        match node:
            case ast.FunctionDef() if node is not function:
                yield node, "A nested function can keep its variables alive in a cycle. Use a method instead."
            case ast.ExceptHandler(type=ast.expr() as classes, name=str(name)):
                if caught.setdefault(name, ast.dump(classes)) != ast.dump(classes):
                    yield (
                        node,
                        f"A compiled variable has one type, and `{name}` has another above. Rename it.",
                    )


def _closures(function: ast.FunctionDef | ast.AsyncFunctionDef) -> list[ast.Lambda]:
    """Return the lambdas that use one of the function's variables."""
    nodes = [node for statement in function.body for node in ast.walk(statement)]
    assigned = {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    variables = assigned | _parameters(function)
    return [
        node
        for node in nodes
        if isinstance(node, ast.Lambda)
        and (variables - _parameters(node))
        & {name.id for name in ast.walk(node) if isinstance(name, ast.Name)}
    ]


def _parameters(function: ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda) -> set[str]:
    return {node.arg for node in ast.walk(function.args) if isinstance(node, ast.arg)}


def _is_handler(module: str, function: ast.FunctionDef | ast.AsyncFunctionDef) -> bool:
    return ".requests.apis." in module and function.name == module.rpartition(".")[2]


def _runs_in_steps(function: ast.FunctionDef | ast.AsyncFunctionDef) -> bool:
    return any(
        isinstance(node, ast.Yield | ast.YieldFrom) or (isinstance(node, ast.Name) and node.id == "Steps")
        for node in ast.walk(function)
    )


def main() -> int:
    paths = sorted(Path(ROOT).glob("ottla/**/*.py"))
    modules = {".".join(path.relative_to(ROOT).with_suffix("").parts): path for path in paths}
    lines = [
        line
        for module, path in modules.items()
        for line in problems(module, path.read_text(encoding="utf-8"))
    ]
    print("\n".join(lines) or f"The {len(WIDE_MODULES)} compiled modules follow the rules.")
    return 1 if lines else 0


if __name__ == "__main__":
    sys.exit(main())
