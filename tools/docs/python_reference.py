"""Generate docs/python-reference.md from the signatures, fields and docstrings of `ottla.client`."""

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
from typing import Any, Final, Literal, NamedTuple, TypeVar, Union, get_args, get_origin, get_type_hints

import ottla.client
from ottla import testing
from ottla.client import admin, blocking, schemas, tracing
from ottla.client.consuming.assigned_partitions import AssignedPartitions
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.producing.transaction_methods import TransactionMethods
from ottla.net.client_settings import ClientSettings

_HEAD: Final = """\
# Reference of the Python client

Import the names on this page from `ottla.client`. [Clients for Python](python-client.md) shows how to use
them.
"""
_CLIENTS: Final = ("Producer", "Consumer", "ShareConsumer", "Admin")
_SETTINGS: Final = """\
## Settings

Pass settings to a client as keyword arguments: `Producer(linger_ms=10)`. They have the names and defaults of
Kafka's clients, with underscores for dots. Names that end with `_ms` are times in milliseconds.
"""
_SETTINGS_CLASSES: Final = {
    "Settings of every client": ClientSettings,
    "Settings of Producer": ProducerSettings,
    "Settings of Consumer": ConsumerSettings,
    "Settings of ShareConsumer": ShareConsumerSettings,
}
_BLOCKING: Final = """\
## Without an event loop

`ottla.client.blocking` has {} with the same settings and methods.
Call them without `await`, and use `with` and `for` instead of `async with` and `async for`.
"""
_WIDTH: Final = 100


class Field(NamedTuple):
    """A field of a class. `default` is empty if the field is required."""

    name: str
    type_: Any
    default: str
    meaning: str


def python_reference_page() -> str:
    """Return the text of docs/python-reference.md."""
    sections = [
        *_clients(),
        *_settings(),
        *_blocking(),
        *_others(),
        *_schemas(),
        *_tracing(),
        *_types_of_admin(),
        *_testing(),
    ]
    return "\n".join([_HEAD, *sections])


# --- sections ------------------------------------------------------------------------------------


def _clients() -> Iterator[str]:
    for name in _CLIENTS:
        yield from _class(getattr(ottla.client, name), "##")


def _settings() -> Iterator[str]:
    yield _SETTINGS
    for title, class_ in _SETTINGS_CLASSES.items():
        yield f"### {title}\n\n| Setting | Type | Default | Meaning |\n|---|---|---|---|"
        for each in _fields(class_):
            default = f"`{each.default}`" if each.default else "required"
            meaning = " ".join(each.meaning.split())
            yield f"| `{each.name}` | {_choices(each.type_)} | {default} | {meaning} |"
        yield ""


def _blocking() -> Iterator[str]:
    yield _BLOCKING.format(_listed(blocking.__all__))
    for name in blocking.__all__:
        there = _members(getattr(blocking, name))
        methods = filter(lambda item: callable(item[1]), _members(getattr(ottla.client, name)).items())
        if missing := [method for method, _ in methods if method not in there]:
            yield f"`{name}` has no {_listed(missing)} there.\n"


def _others() -> Iterator[str]:
    """Describe the exported names that are not clients."""
    yield "## Records, topics and errors\n"
    for name in dir(ottla.client):
        found = getattr(ottla.client, name)
        if isinstance(found, type) and name not in _CLIENTS:
            yield from _class(found, "###")
        elif not isinstance(found, type):
            yield from _method(name, found, "###")


def _schemas() -> Iterator[str]:
    yield "## Schema registry\n\nImport these names from `ottla.client.schemas`.\n"
    for name in schemas.__all__:
        yield from _class(getattr(schemas, name), "###")


def _tracing() -> Iterator[str]:
    yield "## Tracing\n\nImport these names from `ottla.client.tracing`.\n"
    for name in tracing.__all__:
        yield from _method(name, getattr(tracing, name), "###")


def _testing() -> Iterator[str]:
    yield "## Testing\n\nImport these names from `ottla.testing`. [Testing](testing.md) has examples.\n"
    yield from _method("broker", testing.broker, "###")
    yield from _method("broker_process", testing.broker_process, "###")
    yield f"### Kafka\n\n{inspect.getdoc(testing.Kafka)}\n"
    for name, member in _members(testing.Kafka).items():
        yield from _method(f"Kafka.{name}", member, "####")


def _types_of_admin() -> Iterator[str]:
    """Describe the classes in the signatures of `Admin`, except those that `ottla.client` exports."""
    found: set[type] = {
        admin.Operation,
        admin.PatternType,
        admin.PermissionType,
        admin.ResourceType,
    }  # of ACLs
    for method in _members(ottla.client.Admin).values():
        for hint in get_type_hints(inspect.unwrap(method)).values():
            _collect(hint, found)
    yield "## Types of Admin\n\nImport these names from `ottla.client.admin`.\n"
    for class_ in sorted(found, key=lambda each: each.__name__):
        if class_.__name__ not in dir(ottla.client):
            assert class_.__name__ in admin.__all__, f"ottla.client.admin must export {class_.__name__}"
            yield from _class(class_, "###")


def _collect(hint: Any, found: set[type]) -> None:
    """Add Ottla's classes in a type, and those in their fields."""
    for part in [hint.__bound__] if isinstance(hint, TypeVar) else get_args(hint):
        _collect(part, found)
    class_ = get_origin(hint) or hint
    if not isinstance(class_, type) or class_ in found:
        return
    if hasattr(class_, "_fields") or is_dataclass(class_) or issubclass(class_, Enum):
        found.add(class_)
        for field in _fields(class_):
            _collect(field.type_, found)


# --- parts of a section --------------------------------------------------------------------------


def _class(class_: type, heading: str) -> Iterator[str]:
    yield f"{heading} {class_.__name__}\n"
    if issubclass(class_, Exception):
        yield f"A subclass of {_listed(base.__name__ for base in class_.__bases__)}.\n"
    initialize = vars(class_).get("__init__")
    if inspect.isfunction(initialize) and not issubclass(class_, Exception) and not is_dataclass(class_):
        yield f"```\n{_signature(class_.__name__, initialize)}\n```\n"
    yield _markdown(inspect.getdoc(class_) or "")
    if initialize is not None and (text := initialize.__doc__):
        yield _markdown(inspect.cleandoc(text))
    if issubclass(class_, Enum):
        meanings = _meanings(_source(class_))
        lines = [f"- `{name}`: {meaning}" for name, meaning in meanings.items()]
        yield "\n".join(lines or [fill(f"One of {_listed(class_.__members__)}.", 120)]) + "\n"
        return
    if found := [*_fields(class_), *_attributes(class_)]:
        yield "\n".join(f"- `{_declaration(each)}`{_after(each.meaning)}" for each in found) + "\n"
    for name, member in _members(class_).items():
        yield from _method(f"{class_.__name__}.{name}", member, f"{heading}#")


def _method(name: str, member: Any, heading: str) -> Iterator[str]:
    text = inspect.getdoc(member)
    assert text, f"{name} needs a docstring"
    yield f"{heading} {name}\n"
    if callable(member):
        yield f"```\n{_signature(name.rpartition('.')[2], member)}\n```\n"
    yield _markdown(text)


def _markdown(docstring: str) -> str:
    """Convert the sections of a docstring, such as `Args` and `Example`, to lists and blocks of code."""

    def convert(section: re.Match[str]) -> str:
        title, text = section[1].replace("Args", "Arguments"), dedent(section[2]).strip()
        if title.startswith("Example"):
            code = re.sub(r"(?m)^```\w*\n?", "", text).strip()
            text = f"<!-- part of a program -->\n```python\n{code}\n```"
        elif title in ("Arguments", "Raises"):
            text = re.sub(r"(?m)^(\S[^:\n]*):", r"- `\1`:", text).replace("\n    ", "\n  ")
        return f"**{title}:**\n\n{text}\n\n"

    sections = r"(?m)^(Args|Returns|Yields|Raises|Examples?):\n((?:    .*\n|\n)+)"
    return re.sub(sections, convert, f"{docstring}\n").rstrip() + "\n"


def _signature(name: str, function: Any) -> str:
    """Return how to call a function, with one parameter per line if there are many."""
    signature = inspect.signature(function)
    parameters = [each for each in signature.parameters.values() if each.name != "self"]
    has_settings = "bootstrap_servers" in signature.parameters  # they have tables of their own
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
    return text if parameter.default is Parameter.empty else f"{text} = {_literal(parameter.default)}"


def _declaration(field: Field) -> str:
    type_ = f": {_type(field.type_)}" if field.type_ else ""
    return f"{field.name}{type_}" + (f" = {field.default}" if field.default else "")


def _literal(value: Any) -> str:
    return repr(value).replace("'", '"')


def _after(meaning: str | None) -> str:
    return f": {' '.join(meaning.split())}" if meaning else ""


def _listed(names: Iterable[str]) -> str:
    *first, last = (f"`{name}`" for name in names)
    return f"{', '.join(first)} and {last}" if first else last


# --- what the code says --------------------------------------------------------------------------


def _members(class_: type) -> dict[str, Any]:
    """Return the public methods and properties that a class defines."""
    return {
        name: member
        for owner in class_.__mro__
        if owner in (class_, AssignedPartitions, TransactionMethods)
        for name in vars(owner)
        for member in [inspect.getattr_static(class_, name)]
        if not name.startswith("_") and (inspect.isfunction(member) or isinstance(member, property))
    }


def _fields(class_: type) -> Iterator[Field]:
    """Yield the fields that a data class or a named tuple defines itself."""
    hints, meanings = get_type_hints(class_), _meanings(_source(class_))
    defaults = getattr(class_, "_field_defaults", {})
    if is_dataclass(class_):
        defaults = {each.name: each.default for each in fields(class_) if each.default is not MISSING}
    for name in inspect.get_annotations(class_):
        default = _literal(defaults[name]) if name in defaults else ""
        yield Field(name, hints[name], default, meanings.get(name, ""))


def _attributes(class_: type) -> Iterator[Field]:
    """Yield the attributes with a docstring that `__init__` sets."""
    for method in _source(class_).body:
        if isinstance(method, ast.FunctionDef) and method.name == "__init__":
            for name, meaning in _meanings(method).items():
                if not name.startswith("_"):
                    yield Field(name, None, "", meaning)


def _source(class_: type) -> ast.ClassDef:
    (definition,) = ast.parse(dedent(inspect.getsource(class_))).body
    assert isinstance(definition, ast.ClassDef), "the source of a class"
    return definition


def _meanings(definition: ast.ClassDef | ast.FunctionDef) -> dict[str, str]:
    """Return the strings that follow the assignments in a class or a function, by name."""
    found = {}
    for assignment, after in pairwise(definition.body):
        if isinstance(assignment, ast.Assign | ast.AnnAssign) and isinstance(after, ast.Expr):
            target = assignment.target if isinstance(assignment, ast.AnnAssign) else assignment.targets[0]
            if isinstance(after.value, ast.Constant):
                found[ast.unparse(target).removeprefix("self.")] = str(after.value.value)
    return found


def _type(hint: Any) -> str:
    """Return a type as in the source, without modules."""
    origin, parts = get_origin(hint), [_type(part) for part in get_args(hint)]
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
    """Return a type for a table, where `|` separates cells."""
    if get_origin(hint) in (Union, UnionType):
        return " or ".join(_choices(part) for part in get_args(hint))
    if get_origin(hint) is Literal:
        return ", ".join(f"`{_literal(value)}`" for value in get_args(hint))
    return f"`{_type(hint)}`"
