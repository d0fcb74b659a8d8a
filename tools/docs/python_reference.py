"""Generate docs/clients/reference.md from the signatures, fields and docstrings of `ottla.client`."""

import inspect
from collections.abc import Iterator
from dataclasses import is_dataclass
from enum import Enum
from typing import Any, Final, TypeVar, get_args, get_origin, get_type_hints

import ottla.client
from ottla import testing
from ottla.client import admin, blocking, schemas, tracing
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.settings import ClientSettings
from tools.docs.descriptions import (
    describe_class,
    describe_function,
    describe_settings,
    is_internal,
    listed,
    own_fields,
    public_members,
)

_HEAD: Final = """\
# Python client API reference

Import the names on this page from `ottla.client`. [Python client](python.md) shows how to use
them.
"""
_CLIENTS: Final = ("Producer", "Consumer", "ShareConsumer", "Admin")
_SETTINGS: Final = """\
## Settings

Pass settings to a client as keyword arguments: `Producer(linger_ms=10)`. Names match Kafka's
clients, with underscores instead of dots, and so do
[all but three defaults](migration.md#defaults-that-differ-from-java). Names that end with `_ms` are times in
milliseconds.
"""
_SETTINGS_CLASSES: Final = {
    "Common client settings": ClientSettings,
    "Producer settings": ProducerSettings,
    "Consumer settings": ConsumerSettings,
    "ShareConsumer settings": ShareConsumerSettings,
}
_BLOCKING: Final = """\
## Blocking API

`ottla.client.blocking` provides {} with the same settings and methods.
Call them without `await`, and use `with` and `for` instead of `async with` and `async for`.
"""


def python_reference_page() -> str:
    """Return the text of docs/clients/reference.md."""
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


def _clients() -> Iterator[str]:
    for name in _CLIENTS:
        yield from describe_class(getattr(ottla.client, name), "##")


def _settings() -> Iterator[str]:
    yield _SETTINGS
    for title, class_ in _SETTINGS_CLASSES.items():
        yield f"### {title}\n"
        yield from describe_settings(class_)


def _blocking() -> Iterator[str]:
    classes = [name for name in blocking.__all__ if isinstance(getattr(blocking, name), type)]
    yield _BLOCKING.format(listed(classes))
    for name in classes:
        there = public_members(getattr(blocking, name))
        methods = filter(lambda item: callable(item[1]), public_members(getattr(ottla.client, name)).items())
        if missing := [
            method for method, member in methods if method not in there and not is_internal(member)
        ]:
            yield f"The blocking `{name}` omits {listed(missing)}.\n"

    yield from describe_function("read_topic", blocking.read_topic, "###")


def _others() -> Iterator[str]:
    """Describe the exported names that are not clients."""
    yield "## Records, topics and errors\n"
    for name in dir(ottla.client):
        found = getattr(ottla.client, name)
        if isinstance(found, type) and name not in _CLIENTS:
            yield from describe_class(found, "###")
        elif not isinstance(found, type):
            yield from describe_function(name, found, "###")


def _schemas() -> Iterator[str]:
    yield "## Schema registry\n\nImport these names from `ottla.client.schemas`.\n"
    for name in schemas.__all__:
        yield from describe_class(
            getattr(schemas, name),
            "###",
            members=None if name == "SchemaRegistry" else {"__init__": getattr(schemas, name).__init__},
        )


def _tracing() -> Iterator[str]:
    yield "## Tracing\n\nImport these names from `ottla.client.tracing`.\n"
    for name in tracing.__all__:
        yield from describe_function(name, getattr(tracing, name), "###")


def _testing() -> Iterator[str]:
    yield "## Testing\n\nImport these names from `ottla.testing`. See [Testing](testing.md) for examples.\n"
    yield from describe_function("broker", testing.broker, "###")
    yield from describe_function("broker_process", testing.broker_process, "###")
    yield f"### Kafka\n\n{inspect.getdoc(testing.Kafka)}\n"
    for name, member in public_members(testing.Kafka).items():
        yield from describe_function(f"Kafka.{name}", member, "####")


def _types_of_admin() -> Iterator[str]:
    """Describe the errors and types that `Admin` uses, except those exported by `ottla.client`."""
    found: set[type] = {
        admin.Operation,
        admin.PatternType,
        admin.PermissionType,
        admin.ResourceType,
    }  # used in ACLs
    found |= {admin.GroupNotEmpty, admin.GroupNotFound, admin.InvalidConfiguration, admin.NotAConsumerGroup}
    for method in public_members(ottla.client.Admin).values():
        for hint in get_type_hints(inspect.unwrap(method)).values():
            _collect(hint, found)

    yield "## Admin types\n\nImport these names from `ottla.client.admin`.\n"
    for class_ in sorted(found, key=lambda each: each.__name__):
        if class_.__name__ not in dir(ottla.client):
            assert class_.__name__ in admin.__all__, f"ottla.client.admin must export {class_.__name__}"
            yield from describe_class(class_, "###")


def _collect(hint: Any, found: set[type]) -> None:
    """Add the Ottla classes that a type hint refers to, directly or through their fields, to `found`."""
    for part in [hint.__bound__] if isinstance(hint, TypeVar) else get_args(hint):
        _collect(part, found)

    class_ = get_origin(hint) or hint
    if not isinstance(class_, type) or class_ in found:
        return
    if hasattr(class_, "_fields") or is_dataclass(class_) or issubclass(class_, Enum):
        found.add(class_)
        for field in own_fields(class_):
            _collect(field.type_, found)
