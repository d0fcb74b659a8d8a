"""Lets a constructor accept the fields of a settings class as keyword arguments."""

from collections.abc import Callable, Mapping
from dataclasses import MISSING, fields
from functools import wraps
from inspect import Parameter, signature
from typing import Any, Concatenate, ParamSpec, TypeVar

from ottla.client.configuring.arguments import check_argument

Self = TypeVar("Self")
First = TypeVar("First")
Settings = TypeVar("Settings")
P = ParamSpec("P")
_EXAMPLE_ARGUMENTS = {"topics": '["orders"], group_id="laboratory"', "application_id": '"word-count"'}
"""The leading arguments of the example call in error messages, by positional parameter name."""


def configured_by(
    settings_class: Callable[P, Settings],
) -> Callable[[Callable[[Self, Settings], None]], Callable[Concatenate[Self, P], None]]:
    """Decorate `__init__(self, settings)` so that callers pass the settings as keyword arguments.

    Type checkers and `inspect` see the name and type of every setting. An unknown name raises a TypeError
    that suggests the closest match.
    """
    return lambda initialize: _with_keywords(initialize, settings_class)


def reading_configured_by(
    settings_class: Callable[P, Settings],
) -> Callable[[Callable[[Self, First, Settings], None]], Callable[Concatenate[Self, First, P], None]]:
    """Like `configured_by`, for `__init__(self, topics, settings)`."""
    return lambda initialize: _with_keywords(initialize, settings_class)


def _with_keywords(initialize: Callable[..., None], settings_class: Any) -> Callable[..., None]:
    original = signature(initialize)
    positional = [
        parameter.replace(kind=Parameter.POSITIONAL_ONLY) for parameter in original.parameters.values()
    ][:-1]
    example = _example_call(initialize, positional[1:])

    @wraps(initialize)
    def initialize_from_keywords(*args: Any, **keyword_arguments: Any) -> None:
        if len(args) < len(positional):
            raise TypeError(
                f"Pass the {positional[-1].name} as the first positional argument. For example: {example}"
            )
        # Other client libraries take their configuration as a mapping. Reject a mapping here, so that its
        # keys aren't mistaken for topic names.
        if len(args) > len(positional) or any(isinstance(value, Mapping) for value in args[1:]):
            raise TypeError(
                "Pass settings as keyword arguments, or pass a dictionary of Kafka properties as "
                f"`properties`. For example: {example}"
            )

        for parameter, value in zip(positional[1:], args[1:], strict=True):
            check_argument(parameter.name, value, parameter.annotation)
        initialize(*args, _create(settings_class, keyword_arguments))

    keywords = [
        Parameter(
            field.name,
            Parameter.KEYWORD_ONLY,
            default=Parameter.empty if field.default is MISSING else field.default,
            annotation=field.type,
        )
        for field in fields(settings_class)
    ]
    vars(initialize_from_keywords)["__signature__"] = original.replace(parameters=positional + keywords)
    return initialize_from_keywords


def _example_call(initialize: Callable[..., None], positional: list[Parameter]) -> str:
    """Return a valid constructor call to show in error messages.

    The example is hard-coded, because the caller's real arguments may contain a password.
    """
    class_name = initialize.__qualname__.removesuffix(".__init__")
    arguments = [_EXAMPLE_ARGUMENTS[parameter.name] for parameter in positional]
    arguments.append('bootstrap_servers="localhost:9092"')
    return f"{class_name}({', '.join(arguments)})"


def _create(settings_class: Any, given: dict[str, Any]) -> Any:
    types = {field.name: field.type for field in fields(settings_class)}
    if (properties := given.pop("properties", None)) is not None:
        from ottla.client.configuring.properties import with_properties

        check_argument("properties", properties, types["properties"])
        given = with_properties(given, properties, types)

    for name, value in given.items():
        if name not in types:
            raise TypeError(_unknown_setting_message(name, list(types)))
        check_argument(name, value, types[name])
    return settings_class(**given)


def _unknown_setting_message(name: str, known: list[str]) -> str:
    """Return the error message for an unknown setting, suggesting the closest known name."""
    from difflib import get_close_matches

    close = get_close_matches(name.replace(".", "_").replace("-", "_").lower(), known, 1)
    hint = f"Did you mean {close[0]}?" if close else f"The settings are: {', '.join(sorted(known))}"
    return f"Unknown setting {name!r}. {hint}"
