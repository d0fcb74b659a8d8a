"""Finds the traps of compiled code that only mypy's types reveal: `python -m tools.compiled_types [SOURCES]`.

This takes too long for `make check`, so `tests/test_compiled.py` runs it.
"""

import sys
from collections.abc import Iterator, Mapping
from contextlib import chdir

from mypy.build import build
from mypy.main import process_options
from mypy.nodes import ComparisonExpr, Expression, MemberExpr, NameExpr, RefExpr, Var
from mypy.server.subexpr import get_subexpressions
from mypy.types import Instance, ProperType, TupleType, Type, UnionType, get_proper_type

from ottla.compiled import MODULES, ROOT, WIDE_MODULES, source_of, standard_sources
from tools.compile import MYPY_FLAGS

_Types = Mapping[Expression, Type]


def problems(root: str) -> Iterator[str]:
    """Yield a line for each violation in the sources below `root`, with its position and its remedy."""
    with chdir(root):
        sources, options = process_options(
            [*MYPY_FLAGS, *(source_of(module, ".") for module in WIDE_MODULES)]
        )
        options.export_types = options.preserve_asts = True
        options.incremental = False
        result = build(sources, options)
    yield from result.errors

    hashed = standard_sources(root)
    for module in WIDE_MODULES:
        for expression in get_subexpressions(result.files[module]):
            place = f"{source_of(module, 'src')}:{expression.line}"
            type_ = get_proper_type(result.types.get(expression))

            if _repeats_a_test_for_none(expression, result.types):
                yield f"{place}: mypyc assumes that no call has changed this attribute. Set it in a method."
            if module not in MODULES and isinstance(type_, Instance) and type_.type.name == "i64":
                yield f"{place}: This i64 can overflow silently. Make it an int in its own module."
            if module in MODULES and (inlined := _inlined_from(expression, type_)) and inlined not in hashed:
                yield f"{place}: mypyc inlines this from {inlined}. Import that module, so that it is hashed."


def _repeats_a_test_for_none(expression: Expression, types: _Types) -> bool:
    """Return whether this compares an optional attribute with None, although mypy knows the answer.

    The author expects that a call has changed the attribute, but compiled code would raise TypeError then.
    """
    match expression:
        case ComparisonExpr(operands=[MemberExpr() as attribute, NameExpr(name="None")]):
            owner = get_proper_type(types.get(attribute.expr))
            symbol = owner.type.get(attribute.name) if isinstance(owner, Instance) else None
            is_optional = symbol is not None and _is_optional(symbol.type)
            return is_optional and attribute in types and not _is_optional(types[attribute])
    return False


def _is_optional(type_: Type | None) -> bool:
    union = get_proper_type(type_)
    return isinstance(union, UnionType) and any(str(item) == "None" for item in union.items)


def _inlined_from(expression: Expression, type_: ProperType | None) -> str | None:
    """Return the module of Ottla that defines this constant, or the field positions of this named tuple."""
    module = ""
    if isinstance(type_, TupleType):
        module = type_.partial_fallback.type.module_name
    elif isinstance(expression, RefExpr) and isinstance(expression.node, Var) and expression.node.is_final:
        variable = expression.node
        module = variable.info.module_name if variable.info else variable.fullname.rpartition(".")[0]
    return module if module.startswith("ottla.") else None


if __name__ == "__main__":
    sys.exit("\n".join(dict.fromkeys(problems(sys.argv[1] if sys.argv[1:] else ROOT))) or 0)
