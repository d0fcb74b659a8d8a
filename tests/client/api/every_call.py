"""Finds all public methods of a client, makes up arguments for them, and calls them in both APIs."""

import asyncio
import inspect
import threading
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from dataclasses import fields, is_dataclass, replace
from enum import Enum
from types import ModuleType, UnionType
from typing import Any, Literal, TypeVar, Union, get_args, get_origin, get_type_hints

import ottla.client
import ottla.client.blocking
from ottla.client.blocking.loop_bridge import background_loop

_WITHIN_S = 20
NUMBERS = (0, -1, -7, 2**31, 2**63, -(2**63) - 1, 10**400)
TEXTS = ("", "x" * 40_000, "\ud800")
_UNUSED_ID = 77
"""No node has this id, so that calls such as `unregister_broker` harm none."""
_PROTOCOLS = ("__aiter__", "__iter__")
_LAST = ("close", "start", "seek", "pause")
Arguments = dict[str, Any]


class NeverEnded(BaseException):
    """A call did not end. It is no Exception, so that nothing takes it for an error of the client."""


class Api:
    """Calls the clients of one API from plain code."""

    module: ModuleType
    loop: asyncio.AbstractEventLoop

    def run(self, function: Callable[[], Any]) -> Any:
        """Call `function`, and await its result, enter and leave it, or take its first item."""
        raise NotImplementedError

    def call(self, client: Any, name: str, /, *args: Any, **kwargs: Any) -> Any:
        """Call a method, or read a property."""
        if isinstance(getattr(type(client), name), property):
            return self.run(lambda: getattr(client, name))
        return self.run(lambda: getattr(client, name)(*args, **kwargs))


class AsyncioApi(Api):
    """The event loop has its own thread, so that a call that never suspends is noticed too."""

    module = ottla.client

    def __init__(self) -> None:
        self.loop = background_loop()

    def run(self, function: Callable[[], Any]) -> Any:
        async def use() -> Any:
            result = function()
            if isinstance(result, AbstractAsyncContextManager) and not isinstance(result, AsyncIterator):
                async with result:
                    return None
            if isinstance(result, AsyncIterator):
                return await anext(result)
            return await result if inspect.isawaitable(result) else _used(result)

        return _result(asyncio.run_coroutine_threadsafe(use(), self.loop))


class BlockingApi(Api):
    module = ottla.client.blocking

    def __init__(self) -> None:
        self.loop = background_loop()

    def run(self, function: Callable[[], Any]) -> Any:
        outcome: Future[Any] = Future()
        outcome.set_running_or_notify_cancel()

        def use() -> None:
            try:
                outcome.set_result(_used(function()))
            except BaseException as error:  # noqa: BLE001  # raised by the future
                outcome.set_exception(error)

        threading.Thread(target=use, daemon=True).start()
        return _result(outcome)


def _used(result: Any) -> Any:
    if isinstance(result, Iterator):
        return next(result)
    if isinstance(result, AbstractContextManager):
        with result:
            return None
    return result


def _result(outcome: "Future[Any]") -> Any:
    ended = threading.Event()
    outcome.add_done_callback(lambda _: ended.set())
    if not ended.wait(_WITHIN_S):
        outcome.cancel()
        raise NeverEnded
    return outcome.result()


def public_names(class_: type) -> list[str]:
    """Return the methods and properties. Those that can keep later calls from working come last."""
    names = [name for name in dir(class_) if not name.startswith("_") or name in _PROTOCOLS]
    return sorted(names, key=lambda name: ([name.startswith(each) for each in _LAST], name))


def arguments_for(class_: type, name: str, given: Mapping[str, Any], text: str) -> Arguments:
    """Return arguments for all parameters of a method: those `given` by name, or values of the right type."""
    member = getattr(class_, name)
    if isinstance(member, property):
        return {}
    parameters = list(inspect.signature(member).parameters.values())[1:]
    return {
        each.name: given[each.name] if each.name in given else _example(each.annotation, text)
        for each in parameters
    }


def _example(annotation: Any, text: str) -> Any:
    if isinstance(annotation, TypeVar):
        annotation = annotation.__bound__
    class_, parts = get_origin(annotation) or annotation, get_args(annotation)
    simple = {
        int: _UNUSED_ID,
        float: 1.0,
        bool: False,
        str: text,
        bytes: bytes(range(16)),
        Any: b"any",
        ottla.client.TopicPartition: ottla.client.TopicPartition(text, 0),
    }
    if class_ in simple:
        return simple[class_]
    if class_ is Literal:
        return parts[0]
    if class_ in (Union, UnionType):
        return _example(parts[0], text)
    if issubclass(class_, Enum):
        return list(class_)[-1]
    if is_dataclass(class_) or hasattr(class_, "_fields"):
        return class_(**{name: _example(each, text) for name, each in get_type_hints(class_).items()})
    if class_ is tuple:
        return tuple(_example(part, text) for part in parts if part is not ...)
    if issubclass(class_, Mapping):
        return {_example(parts[0], text): _example(parts[1], text)}
    if class_ is type:
        return ConnectionError
    assert issubclass(class_, Iterable), f"no example of {annotation}"
    return [_example(parts[0], text)]


def extremes(value: Any) -> Iterator[Any]:
    """Yield copies of `value` in which one number, text or collection is extreme, at any depth."""
    if isinstance(value, bool | Enum):
        return
    if isinstance(value, int | float):
        yield from NUMBERS
    elif isinstance(value, str):
        yield from TEXTS
    elif isinstance(value, bytes):
        yield b""
    else:
        yield from _with_an_extreme_part(value)


def _with_an_extreme_part(value: Any) -> Iterator[Any]:
    if isinstance(value, list):
        yield []
        yield from ([other] for item in value for other in extremes(item))
    elif isinstance(value, dict):
        yield {}
        yield from (dict([other]) for item in value.items() for other in extremes(item))
    elif isinstance(value, tuple):
        create = getattr(type(value), "_make", tuple)
        for at, item in enumerate(value):
            yield from (create([*value[:at], other, *value[at + 1 :]]) for other in extremes(item))
    elif is_dataclass(value) and not isinstance(value, type):
        for field in fields(value):
            yield from (
                replace(value, **{field.name: other}) for other in extremes(getattr(value, field.name))
            )
