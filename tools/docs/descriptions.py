"""Describe classes and functions in Markdown, from their signatures, fields and docstrings.

`mkdocstrings` reads the source with `griffe`, which sees only `**settings` in a client's constructor. It also
renders only on the site, so the reference pages in a checkout would be empty.
"""

import ast
import inspect
import re
from collections.abc import Iterable, Iterator
from dataclasses import MISSING, fields, is_dataclass
from enum import Enum
from inspect import Parameter
from itertools import pairwise
from textwrap import dedent, fill
from types import NoneType, UnionType
from typing import (
    Any,
    Final,
    ForwardRef,
    Literal,
    NamedTuple,
    TypeVar,
    Union,
    get_args,
    get_origin,
    get_overloads,
    get_type_hints,
)

from ottla.client.consuming.assigned_partitions import AssignedPartitions
from ottla.client.producing.transaction_methods import TransactionMethods

_WIDTH: Final = 100


class DocumentedField(NamedTuple):
    """A documented class field. `default` is empty if the field is required."""

    name: str
    type_: Any
    default: str
    meaning: str


# --- rendering Markdown --------------------------------------------------------------------------


def describe_settings(class_: type) -> Iterator[str]:
    """Yield a table of a class's own settings, excluding inherited ones."""
    yield "| Setting | Type | Default | Meaning |\n|---|---|---|---|"
    for each in own_fields(class_):
        default = f"`{each.default}`" if each.default else "required"
        meaning = " ".join(each.meaning.split())
        yield f"| `{each.name}` | {_choices(each.type_)} | {default} | {meaning} |"
    yield ""


def describe_class(
    class_: type, heading: str, *, members: dict[str, Any] | None = None, has_constructor: bool = True
) -> Iterator[str]:
    """Yield the Markdown section for a class.

    `members` are the methods and properties to describe, and default to `public_members`. Pass
    `has_constructor=False` for classes that users don't instantiate themselves.
    """
    yield f"{heading} {class_.__name__}\n"
    if issubclass(class_, Exception):
        yield f"A subclass of {listed(base.__name__ for base in class_.__bases__)}.\n"

    initialize = (members or vars(class_)).get("__init__") if has_constructor else None
    if inspect.isfunction(initialize) and not issubclass(class_, Exception) and not is_dataclass(class_):
        yield f"```py\n{_signature(class_.__name__, initialize)}\n```\n"

    yield _markdown(inspect.getdoc(class_) or "")
    if initialize is not None and (text := initialize.__doc__):
        yield _markdown(inspect.cleandoc(text))

    if issubclass(class_, Enum):
        meanings = _meanings(_source(class_))
        lines = [f"- `{name}`: {meaning}" for name, meaning in meanings.items()]
        yield "\n".join(lines or [fill(f"One of {listed(class_.__members__)}.", 120)]) + "\n"
        return

    creator = next(owner for owner in class_.__mro__ if "__init__" in vars(owner)) if members else class_
    attributes = _attributes(creator) if creator.__module__.startswith("ottla.") else ()
    if documented := [*own_fields(class_), *attributes]:
        yield "\n".join(f"- `{_declaration(each)}`{_after(each.meaning)}" for each in documented) + "\n"

    for name, member in (public_members(class_) if members is None else members).items():
        if name != "__init__" and not is_internal(member):
            yield from describe_function(f"{class_.__name__}.{name}", member, f"{heading}#")


def describe_function(name: str, member: Any, heading: str) -> Iterator[str]:
    """Yield the Markdown section for a function or property, including any overloads."""
    text = inspect.getdoc(member)
    assert text, f"{name} needs a docstring"

    yield f"{heading} {name}\n"
    if callable(member):
        signatures = [_signature(name.rpartition(".")[2], each) for each in get_overloads(member) or [member]]
        yield "\n".join(["```py", *signatures, "```\n"])
    yield _markdown(text)


def _markdown(docstring: str) -> str:
    """Convert docstring sections such as `Args` and `Example` to Markdown lists and code blocks."""

    def convert(section: re.Match[str]) -> str:
        title = section[1].replace("Args", "Arguments")
        text = dedent(section[2]).strip()
        if title.startswith("Example"):
            code = re.sub(r"(?m)^```\w*\n?", "", text).strip()
            text = f"<!-- part of a program -->\n```python\n{code}\n```"
        elif title in ("Arguments", "Raises"):
            text = re.sub(r"(?m)^(\S[^:\n]*):", r"- `\1`:", text).replace("\n    ", "\n  ")
        return f"**{title}:**\n\n{text}\n\n"

    sections = r"(?m)^(Args|Returns|Yields|Raises|Examples?):\n((?:    .*\n|\n)+)"
    return re.sub(sections, convert, f"{docstring}\n").rstrip() + "\n"


def _signature(name: str, function: Any) -> str:
    """Format a function's signature, with one parameter per line if it is too long."""
    signature = inspect.signature(function)
    parameters = [each for each in signature.parameters.values() if each.name != "self"]
    has_settings = "bootstrap_servers" in signature.parameters  # settings are documented in separate tables
    if has_settings:
        parameters = [each for each in parameters if each.kind is not Parameter.KEYWORD_ONLY]

    texts = [_parameter(each) for each in parameters] + ["**settings"] * has_settings
    is_keyword = [each.kind is Parameter.KEYWORD_ONLY for each in parameters]
    if True in is_keyword and not any(each.kind is Parameter.VAR_POSITIONAL for each in parameters):
        texts.insert(is_keyword.index(True), "*")

    start = f"{'await ' if inspect.iscoroutinefunction(function) else ''}{name}("
    end = ")" if function.__name__ == "__init__" else f") -> {_type(signature.return_annotation)}"
    line = f"{start}{', '.join(texts)}{end}"
    if len(line) <= _WIDTH:
        return line
    return "\n".join([start, *(f"    {each}," for each in texts), end])


def _parameter(parameter: Parameter) -> str:
    stars = {Parameter.VAR_POSITIONAL.name: "*", Parameter.VAR_KEYWORD.name: "**"}.get(
        parameter.kind.name, ""
    )
    text = f"{stars}{parameter.name}: {_type(parameter.annotation)}"
    if parameter.default is MISSING:  # its repr contains a memory address
        return f"{text} = ..."
    return text if parameter.default is Parameter.empty else f"{text} = {_literal(parameter.default)}"


def _declaration(field: DocumentedField) -> str:
    type_ = f": {_type(field.type_)}" if field.type_ else ""
    return f"{field.name}{type_}" + (f" = {field.default}" if field.default else "")


def _literal(value: Any) -> str:
    return repr(value).replace("'", '"')


def _after(meaning: str | None) -> str:
    return f": {' '.join(meaning.split())}" if meaning else ""


def listed(names: Iterable[str]) -> str:
    """Format names as inline code, joined with commas and "and"."""
    *first, last = (f"`{name}`" for name in names)
    return f"{', '.join(first)} and {last}" if first else last


# --- inspecting the code -------------------------------------------------------------------------


def public_members(class_: type) -> dict[str, Any]:
    """Return the public methods and properties that a class defines."""
    return {
        name: member
        for owner in class_.__mro__
        if owner in (class_, AssignedPartitions, TransactionMethods)
        for name in vars(owner)
        for member in [inspect.getattr_static(class_, name)]
        if not name.startswith("_") and (inspect.isfunction(member) or isinstance(member, property))
    }


def is_internal(member: Any) -> bool:
    """Return whether a member is internal to Ottla, as marked by Sphinx's `:meta private:`."""
    return ":meta private:" in (inspect.getdoc(member) or "")


def own_fields(class_: type) -> Iterator[DocumentedField]:
    """Yield a dataclass's or named tuple's own fields, excluding inherited ones."""
    hints = get_type_hints(class_)
    meanings = _meanings(_source(class_))
    defaults = getattr(class_, "_field_defaults", {})
    if is_dataclass(class_):
        defaults = {each.name: each.default for each in fields(class_) if each.default is not MISSING}

    for name in inspect.get_annotations(class_):
        if name.startswith("_") or ":meta private:" in meanings.get(name, ""):
            continue
        is_required = defaults.get(name, ...) is ...  # a class uses `...` to raise an error of its own
        default = "" if is_required else _literal(defaults[name])
        yield DocumentedField(name, hints[name], default, meanings.get(name, ""))


def _attributes(class_: type) -> Iterator[DocumentedField]:
    """Yield the documented public attributes that `__init__` sets."""
    for method in _source(class_).body:
        if isinstance(method, ast.FunctionDef) and method.name == "__init__":
            for name, meaning in _meanings(method).items():
                if not name.startswith("_"):
                    yield DocumentedField(name, None, "", meaning)


def _source(class_: type) -> ast.ClassDef:
    (definition,) = ast.parse(dedent(inspect.getsource(class_))).body
    assert isinstance(definition, ast.ClassDef), "the source of a class"
    return definition


def _meanings(definition: ast.ClassDef | ast.FunctionDef) -> dict[str, str]:
    """Return the attribute docstrings in a class or function body, by attribute name."""
    docstrings = {}
    for assignment, after in pairwise(definition.body):
        if isinstance(assignment, ast.Assign | ast.AnnAssign) and isinstance(after, ast.Expr):
            target = assignment.target if isinstance(assignment, ast.AnnAssign) else assignment.targets[0]
            if isinstance(after.value, ast.Constant):
                docstrings[ast.unparse(target).removeprefix("self.")] = str(after.value.value)
    return docstrings


def _type(hint: Any) -> str:
    """Format a type hint as it would appear in source code, without module prefixes."""
    if isinstance(hint, str | ForwardRef):  # the Streams reference explains `*Key` once, up front
        return re.sub(r"dsl\.|\*Key, ", "", getattr(hint, "__forward_arg__", str(hint))).replace("'", '"')

    origin = get_origin(hint)
    parts = [_type(part) for part in get_args(hint)]
    if origin in (Union, UnionType):
        return " | ".join(parts)
    if isinstance(hint, TypeVar) and hint.__bound__:
        return _type(hint.__bound__)
    if origin is Literal:
        return f"Literal[{', '.join(_literal(part) for part in get_args(hint))}]"
    if origin is not None:
        return f"{origin.__name__}[{', '.join(parts)}]"
    if isinstance(hint, list):  # the parameters of a Callable
        return f"[{', '.join(_type(part) for part in hint)}]"
    names = {NoneType: "None", Ellipsis: "..."}
    return names[hint] if hint in names else getattr(hint, "__name__", str(hint))


def _choices(hint: Any) -> str:
    """Format a type hint for a table cell, avoiding `|` because it separates cells."""
    if get_origin(hint) in (Union, UnionType):
        return " or ".join(_choices(part) for part in get_args(hint))
    if get_origin(hint) is Literal:
        return ", ".join(f"`{_literal(value)}`" for value in get_args(hint))
    return f"`{_type(hint)}`"
