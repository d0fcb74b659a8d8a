"""Generate docs/streams/reference.md from the signatures, fields and docstrings of `ottla.streams`."""

import inspect
from collections.abc import Iterator
from textwrap import fill
from typing import Any, Final

from ottla import streams
from ottla.streams import dsl
from ottla.streams.processor_api.stores import DuplicateWindows, VersionedMapping, WindowMapping
from ottla.streams.queries.options import QueryOptions
from ottla.streams.settings import StreamsSettings
from ottla.testing.streams import SimulatedTestDriver
from tools.docs.descriptions import describe_class, describe_function, describe_settings, is_internal, listed

_HEAD: Final = """\
# Streams API reference

Import the names on this page from `ottla.streams`. [Kafka Streams for Python](applications.md) shows how to
use them. [`Topic`](../clients/reference.md#topic) comes from the client. Grouped and windowed streams
are intermediate steps in building a table, so you don't need to import them.

- `K` and `V` are the types of keys and values. `Type[V]` is a type such as `str`, or a serde for it.
- After `with_key()`, each function that takes values also receives the key as its first argument.
- `Late[K, V]` is `"drop"`, `"dead_letter"`, or a function that takes a `Stream[K, V]`. See
  [Late records](windows.md#late-records).
"""
_SETTINGS: Final = """\
## Settings

Pass settings to `App` as keyword arguments. It also accepts the
[common client settings](../clients/reference.md#common-client-settings).
"""
_SECTIONS: Final = {
    "Applications": "App",
    "Streams and tables": "Stream Table GlobalTable",
    "Aggregations": "GroupedStream WindowedStream SessionStream GroupedTable Summary CogroupedStream "
    "WindowedCogroupedStream SessionCogroupedStream",
    "Windows": "TimeWindows SlidingWindows SessionWindows JoinWindows Windowed windowed",
    "Processors": "Context ValuesContext Timer TableReader",
    "Processor state stores": "StateStore VersionedStateStore WindowStateStore DuplicateWindowStateStore "
    "SessionStateStore",
    "Queries and monitoring": "StoreView Version RestoreProgress",
    "Errors": "Failure TimerCall HeldResult log_and_continue TopologyError QueryFailed BufferFull LateRecord",
    "Tests": "Driver TopologyTestDriver MockContext MockValuesContext",
}
_NOT_EXPORTED: Final[dict[str, list[type]]] = {
    "Processor state stores": [VersionedMapping, WindowMapping, DuplicateWindows],
    "Queries and monitoring": [QueryOptions],
    "Tests": [SimulatedTestDriver],
}
_CREATED_BY_USERS: Final = ("App", "StateStore", "TestDriver", "MockContext", "MockValuesContext")
"""Name suffixes of the classes whose constructors are public."""


def streams_reference_page() -> str:
    """Return the text of docs/streams/reference.md."""
    names = {name for section in _SECTIONS.values() for name in section.split()}
    assert not (missing := set(streams.__all__) - names - {"Topic"}), f"add {missing} to a section"

    described: dict[Any, str] = {}
    parts = [_HEAD]
    for title, section in _SECTIONS.items():
        parts.append(f"## {title}\n")
        for name in section.split():
            found = getattr(streams if name in streams.__all__ else dsl, name)
            parts += (
                _class(found, described) if isinstance(found, type) else describe_function(name, found, "###")
            )
        for class_ in _NOT_EXPORTED.get(title, []):
            heading, *rest = _class(class_, described)
            parts += [heading, f"Import this class from `{class_.__module__}`.\n", *rest]

    return "\n".join([*parts, _SETTINGS, *describe_settings(StreamsSettings)])


def _class(class_: type, described: dict[Any, str]) -> Iterator[str]:
    """Describe a class, linking to any methods that were already described for another class.

    `described` maps each method documented so far to the name of the class where it appears.
    """
    members = {}
    inherited = dict[str, list[str]]()
    for name, member in _members(class_).items():
        if member in described and name != "__init__":
            inherited.setdefault(described[member], []).append(name)
        else:
            members[name] = member
            described[member] = class_.__name__

    has_constructor = class_.__name__.endswith(_CREATED_BY_USERS)
    sections = list(describe_class(class_, "###", members=members, has_constructor=has_constructor))
    first_method = next(
        (index for index, text in enumerate(sections) if text.startswith("#### ")), len(sections)
    )
    yield from sections[:first_method]
    for owner, names in inherited.items():
        yield fill(f"It also provides {listed(names)} from [`{owner}`](#{owner.lower()}).", 120) + "\n"
    yield from sections[first_method:]


def _members(class_: type) -> dict[str, Any]:
    """Return a class's constructor and public members, including those from Ottla base classes."""
    return {
        name: member
        for owner in reversed(class_.__mro__)
        if owner.__module__.startswith("ottla.")
        for name, member in vars(owner).items()
        if name == "__init__" or not name.startswith("_")
        if inspect.isfunction(member) or isinstance(member, property)
        if not is_internal(member)
    }
