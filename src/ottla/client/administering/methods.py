"""Turns functions that take a `Cluster` into `Admin` methods, with checked arguments and real signatures."""

from collections.abc import Awaitable, Callable, Coroutine
from inspect import Parameter, Signature, isfunction, signature
from types import NoneType
from typing import Any, Concatenate, ParamSpec, TypeVar, get_args

from ottla.client.configuring.arguments import checked
from ottla.client.connecting.cluster import Cluster, HasCluster
from ottla.client.core.call import Call

P = ParamSpec("P")
Result = TypeVar("Result")
Class = TypeVar("Class", bound=type)


Method = Callable[Concatenate[HasCluster, P], Coroutine[Any, Any, Result]]


def from_call(create_call: Callable[P, Call[Result]]) -> Method[P, Result]:
    """Return a method that builds a `Call` with `create_call`, sends it, and returns its result."""
    original = signature(create_call)
    (result,) = get_args(original.return_annotation)
    return _make_method(
        lambda cluster, /, *args, **kwargs: cluster.call(create_call(*args, **kwargs)),
        original.replace(return_annotation=None if result is NoneType else result),
        create_call.__doc__,
    )


def from_function(function: Callable[Concatenate[Cluster, P], Awaitable[Result]]) -> Method[P, Result]:
    """Return a method that calls `function` with the client's cluster."""
    original = signature(function)
    return _make_method(
        function, original.replace(parameters=[*original.parameters.values()][1:]), function.__doc__
    )


def with_named_methods(class_: Class) -> Class:
    """Name each method after its class attribute, so that it shows correctly in `help()` and tracebacks."""
    for name, member in vars(class_).items():
        if isfunction(member):
            member.__name__ = name
            member.__qualname__ = f"{class_.__name__}.{name}"
    return class_


def _make_method(
    function: Callable[..., Awaitable[Any]], public: Signature, docstring: str | None
) -> Method[..., Any]:
    async def method(self: HasCluster, /, *args: Any, **kwargs: Any) -> Any:
        return await function(self._cluster, *args, **kwargs)

    parameters = list(public.parameters.values())
    self = Parameter("self", Parameter.POSITIONAL_ONLY)
    vars(method)["__signature__"] = public.replace(parameters=[self, *parameters])
    method.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    method.__annotations__["return"] = public.return_annotation
    method.__doc__ = docstring
    return checked(method)
