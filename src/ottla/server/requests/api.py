"""Discovers the APIs that a node serves, one for each module in `apis/`.

Each module is imported on its first request, so that adding APIs doesn't slow down startup. A node that is
part of a cluster imports them all at startup instead (`node/roles/preloading.py`).
"""

import pkgutil
from collections.abc import Callable, Mapping
from functools import cached_property
from importlib import import_module
from inspect import isgeneratorfunction
from types import ModuleType
from typing import Any, Literal

from ottla.protocol.errors import ApiError
from ottla.protocol.wire.catalogue import request_class, response_class
from ottla.protocol.wire.entry import ApiEntry
from ottla.protocol.wire.index import REQUESTS


class Api:
    """A Kafka API, served in the same versions as in Apache Kafka."""

    def __init__(self, name: str, module: str, entry: ApiEntry) -> None:
        self.name = name
        self.module = module
        self.entry = entry
        self.title = entry.request[1].removesuffix("Request")
        """Kafka's name for the API, such as JoinGroup."""

    @cached_property
    def handle(self) -> Callable[[Any, Any], Any]:
        """The handler, which is the function with the same name as the API's module."""
        handler: Callable[[Any, Any], Any] = getattr(import_module(self.module), self.name)
        return handler

    @cached_property
    def is_in_steps(self) -> bool:
        """Whether the handler is a generator (`steps.py`)."""
        return isgeneratorfunction(self.handle)

    @cached_property
    def remember(self) -> Callable[[memoryview, Any, Any], Any] | None:
        """The function that sets up the fast path for repeated requests, if this API defines one."""
        return getattr(import_module(self.module), "remember", None)

    @cached_property
    def forwarded_by(self) -> Literal["pipeline", "handler"] | None:
        """The code that forwards this API's requests from a broker to the active controller.

        None if the requests aren't forwarded. See `forwarding.py`.
        """
        return getattr(import_module(self.module), "FORWARDED_BY", None)

    @cached_property
    def request(self) -> Any:
        return request_class(self.entry.key)

    @cached_property
    def response(self) -> Any:
        return response_class(self.entry.key)

    def error_response(self, error: ApiError) -> Any:
        """Return the response for a request that failed as a whole.

        This can't be used for APIs that only report errors per item.
        """
        fields = self.response.FIELDS
        assert "error_code" in fields, f"{self.name} has errors per item, so its handler must not raise"
        response = self.response(error_code=error.code)
        if "error_message" in fields and error.message is not None:
            response.error_message = error.message
        return response


def served_apis(package: ModuleType, listener: str) -> Mapping[int, Api]:
    """Return the APIs under `package` that a listener serves, keyed by API key.

    `listener` is either "broker" or "controller".
    """
    modules = pkgutil.walk_packages(package.__path__, f"{package.__name__}.", onerror=_raise_import_error)
    apis = [_api(info.name) for info in modules if not info.ispkg]
    return {api.entry.key: api for api in apis if listener in api.entry.listeners}


def _raise_import_error(module: str) -> None:
    raise ImportError(f"{module} can't be imported, so its APIs would be missing")


def _api(module: str) -> Api:
    name = module.rpartition(".")[2]
    assert name in REQUESTS, f"{module} is not named after an API"
    return Api(name, module, REQUESTS[name])
