"""Calls that are correct in other Kafka clients fail immediately, and the error never reveals a password."""

from collections.abc import Iterator
from enum import Enum
from importlib import import_module
from inspect import Parameter, isclass, signature
from traceback import format_exception
from types import MappingProxyType
from typing import Any

import pytest

from ottla.client import Admin, Consumer, Producer, ShareConsumer, blocking
from ottla.client.schemas import SchemaRegistry
from ottla.streams import App, StoreView

PASSWORD = "hunter2"
CONFIG = {"group.id": "ward", "sasl.password": PASSWORD}
CONSUMERS = [Consumer, ShareConsumer, blocking.Consumer, blocking.ShareConsumer]
CONFIGURED = [*CONSUMERS, Producer, Admin, blocking.Producer, blocking.Admin, App, SchemaRegistry]


def public_classes() -> Iterator[type]:
    """Yield the exported classes that applications construct."""
    for package in "client", "client.blocking", "client.schemas", "streams", "connect", "testing":
        module = import_module(f"ottla.{package}")
        for name in module.__all__:
            found = getattr(module, name)
            if isclass(found) and not issubclass(found, BaseException | Enum) and found is not StoreView:
                yield found


def printed_error(class_: Any, *args: object, **kwargs: object) -> str:
    """Return the traceback that a constructor call prints, or "" if it succeeds."""
    try:
        class_(*args, **kwargs)
    except Exception as error:  # noqa: BLE001  any error may reveal the password
        return "".join(format_exception(error))
    return ""


@pytest.mark.parametrize("class_", [*public_classes()])
def test_no_constructor_leaks_a_config_passed_positionally(class_: type) -> None:
    for position in range(3):
        assert PASSWORD not in printed_error(class_, *["ward"] * position, CONFIG)


@pytest.mark.parametrize("class_", CONFIGURED)
def test_no_client_leaks_a_config_passed_as_a_single_setting(class_: type) -> None:
    parameters = signature(class_).parameters.values()
    first = ["ward" for parameter in parameters if parameter.kind is not Parameter.KEYWORD_ONLY]
    for parameter in parameters:
        assert PASSWORD not in printed_error(class_, *first, **{parameter.name: CONFIG})


@pytest.mark.parametrize("url", [f"kafka://ana:{PASSWORD}@host:9092", f"https://ana:{PASSWORD}/1@host"])
def test_an_invalid_address_is_not_printed(url: str) -> None:
    for error in printed_error(Producer, bootstrap_servers=url), printed_error(SchemaRegistry, url):
        assert "ValueError" in error
        assert PASSWORD not in error


@pytest.mark.parametrize("config", [CONFIG, {}, MappingProxyType(CONFIG)])
@pytest.mark.parametrize("class_", CONFIGURED)
def test_a_mapping_as_the_first_argument_is_rejected_with_a_working_example(class_: Any, config: Any) -> None:
    with pytest.raises(TypeError, match="For example: ") as raised:
        class_(config)
    example = str(raised.value).partition("For example: ")[2]
    assert isinstance(eval(example, {class_.__name__: class_}), class_)


@pytest.mark.parametrize("class_", CONSUMERS)
def test_poll_rejects_a_positional_timeout(class_: Any) -> None:
    with pytest.raises(TypeError, match="positional argument"):
        class_("vitals", group_id="ward").poll(1000)
