"""`inspect`, editors and mocks see the real parameters of the public API."""

import inspect
import re
from collections.abc import Iterator
from types import ModuleType
from typing import Any
from unittest.mock import create_autospec

import pytest

from ottla import client, streams, testing
from ottla.client import Admin, Consumer, Producer, ShareConsumer, blocking, schemas

CLIENTS = [
    Producer,
    Consumer,
    ShareConsumer,
    Admin,
    *(getattr(blocking, each.__name__) for each in (Producer, Consumer, ShareConsumer, Admin)),
]


def public_functions() -> Iterator[tuple[str, Any]]:
    for module in (client, blocking, schemas, streams, testing):
        for name in vars(module)["__all__"]:
            found = getattr(module, name)
            members = inspect.getmembers(found) if isinstance(found, type) else [("", found)]
            for member_name, member in members:
                if inspect.isfunction(member) and (member_name == "__init__" or member_name[:1] != "_"):
                    yield f"{name}.{member_name}", member


@pytest.mark.parametrize("class_", [*CLIENTS, streams.App])
def test_a_client_signature_includes_its_settings(class_: type) -> None:
    parameters = inspect.signature(class_).parameters
    assert "settings" not in parameters
    assert parameters["request_timeout_ms"].default == 30_000


@pytest.mark.parametrize("class_", [Admin, blocking.Admin])
def test_admin_methods_expose_their_name_and_return_type(class_: Any) -> None:
    assert inspect.signature(class_.create_topic).return_annotation is None
    assert class_.remove_group_members.__name__ == "remove_group_members"
    assert "cluster" not in inspect.signature(class_.list_groups).parameters


def test_a_mock_accepts_valid_calls_and_rejects_invalid_ones() -> None:
    admin = create_autospec(blocking.Admin)(bootstrap_servers="localhost:9092")
    admin.delete_topics(["vitals"])
    create_autospec(blocking.Producer)(linger_ms=1).enqueue("vitals", "72", key="ana")
    with pytest.raises(TypeError):
        admin.delete_topics()


def test_numeric_duration_parameters_are_named_in_milliseconds() -> None:
    is_time = re.compile(r"_s$|seconds|timeout|interval|delay|duration|period").search
    assert not [
        f"{function}({name})"
        for function, member in public_functions()
        for name, parameter in inspect.signature(member).parameters.items()
        if is_time(name) and not name.endswith("_ms") and "timedelta" not in str(parameter.annotation)
    ]


@pytest.mark.parametrize("module", [client, blocking])
def test_each_public_class_that_is_not_an_exception_has_an_example(module: ModuleType) -> None:
    for name in module.__all__:
        found = getattr(module, name)
        if isinstance(found, type) and not issubclass(found, BaseException):
            assert "Example:" in (found.__doc__ or ""), name
