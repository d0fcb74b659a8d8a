"""Typed settings, declared as a class's annotated attributes (Kafka's `ConfigDef`)."""

import ast
import inspect
import sys
from collections.abc import Callable, Mapping
from copy import copy
from dataclasses import MISSING, Field, dataclass, field, fields, replace
from functools import partial
from itertools import pairwise
from math import isfinite
from pathlib import Path
from textwrap import dedent
from types import NoneType, SimpleNamespace, UnionType
from typing import Any, Final, Literal, Self, Union, dataclass_transform, get_args, get_origin, get_type_hints

from ottla.config.annotations import get_annotations
from ottla.config.config_exception import ConfigException, invalid
from ottla.config.value_types import Value, parse_type

KafkaType = Literal["STRING", "SHORT", "INT", "LONG", "DOUBLE", "BOOLEAN", "LIST", "PASSWORD", "CLASS"]
Syntax = Literal["URL", "JDBC", "JAAS", "HEADERS"]
HIDDEN: Final = "[hidden]"


class Secret:
    """A password or key that responses and logs show as `[hidden]`. Read `value` for the plain text.

    Java: `Password`.

    Example:
        ```python
        class Lab(Source):
            password: Secret

            def open(self) -> None:
                self.connection = connect(password=self.password.value)
        ```
    """

    def __init__(self, value: str) -> None:
        self.value = value

    def __repr__(self) -> str:
        return HIDDEN


_TYPES: Final[Mapping[Any, KafkaType]] = {
    str: "STRING",
    Literal: "STRING",
    Path: "STRING",
    int: "LONG",
    float: "DOUBLE",
    bool: "BOOLEAN",
    list: "LIST",
    Secret: "PASSWORD",
}


def setting(
    *,
    default: Any = MISSING,
    key: str | None = None,
    other_key: str | None = None,
    type: KafkaType | None = None,  # noqa: A002  # Kafka's name
    syntax: Syntax | None = None,
    at_least: float | None = None,
    at_most: float | None = None,
    check: Callable[[Any], object] | None = None,
    importance: Literal["HIGH", "MEDIUM", "LOW"] = "MEDIUM",
) -> Any:
    """Declare a setting that needs more than a type and a default.

    Java: `ConfigDef.define`.

    Args:
        default: The value to use if the key is missing. Without a default, the setting is required.
        key: The configuration key. Defaults to the attribute's name, with underscores replaced by dots.
        other_key: An alternative key for the setting. It is used only if `key` is
            missing from the configuration.
        type: The Kafka type, such as `INT`. By default, it is inferred from the annotation.
        syntax: The value's syntax, if it may contain a secret. Responses hide a `URL` that has user info or a
            query, a `JDBC` URL that has a password, and any value that doesn't match the syntax. Logs hide
            those parts, as well as the credentials in `JAAS` and in HTTP `HEADERS`.
        check: Called with every value except None. To reject a value, raise ValueError with the reason.

    Example:
        ```python
        port: int = setting(default=2575, at_least=1, at_most=65_535)
        ```
    """
    described = {
        "key": key,
        "other_key": other_key,
        "type": type,
        "syntax": syntax,
        "at_least": at_least,
        "at_most": at_most,
        "check": check,
    }
    metadata = {name: value for name, value in described.items() if value is not None}
    metadata["importance"] = importance
    return _field(default, metadata=metadata)


@dataclass(frozen=True, kw_only=True)
class Definition:
    """The definition of one setting (`ConfigKey`)."""

    attribute: str
    annotation: Any
    """The Python type, with any `| None` removed."""
    key: str
    type: KafkaType
    default: Any
    """The default value, or `MISSING` if the setting is required."""
    other_key: str | None = None
    syntax: Syntax | None = None
    at_least: float | None = None
    at_most: float | None = None
    check: Callable[[Any], object] | None = None
    importance: str = "MEDIUM"

    @property
    def is_required(self) -> bool:
        return self.default is MISSING

    @property
    def choices(self) -> tuple[str, ...]:
        """The allowed strings, or () if the annotation is not a `Literal`."""
        return get_args(self.annotation) if get_origin(self.annotation) is Literal else ()

    def with_key_in_use(self, properties: Mapping[str, str]) -> Self:
        """Return this definition under the key that `properties` uses.

        If both are present, `key` takes precedence over `other_key`.
        """
        if self.other_key is not None and self.other_key in properties and self.key not in properties:
            return replace(self, key=self.other_key)
        return self

    def parse(self, text: str | None) -> Any:
        """Parse a string, or return the default if `text` is None.

        Raises ConfigException if the value is invalid.
        """
        if text is None and self.is_required:
            raise ConfigException(f'Missing required configuration "{self.key}" which has no default value.')
        if text is None or (self.annotation is Path and not self.is_required and not text.strip()):
            return self.default.copy() if isinstance(self.default, list) else self.default

        parsed = parse_type(self.key, text, self.type)
        try:
            value = self._convert(parsed)
            self._check(value)
        except ValueError as error:
            raise invalid(
                self.key, HIDDEN if self.type == "PASSWORD" or self.syntax else text, str(error)
            ) from None
        return value

    def _convert(self, parsed: Value) -> Any:
        for choice in self.choices:
            if choice.lower() == str(parsed).lower():
                return choice
        if self.choices:
            raise ValueError(f"String must be one of: {', '.join(self.choices)}")
        if isinstance(parsed, float) and not isfinite(parsed):
            raise ValueError("Not a number of type DOUBLE")
        return self.annotation(parsed)

    def _check(self, value: Any) -> None:
        if self.at_least is not None and value < self.at_least:
            raise ValueError(f"Value must be at least {self.at_least}")
        if self.at_most is not None and value > self.at_most:
            raise ValueError(f"Value must be no more than {self.at_most}")
        if self.check is not None:
            self.check(value)


@dataclass_transform(kw_only_default=True, eq_default=False, field_specifiers=(setting,))
class Configurable:
    """A class whose annotated attributes are settings: `batch_size: int = 100` defines `batch.size`.

    A setting can be a `str`, `int`, `float`, `bool`, `list[str]`, `Literal`, `Path` or `Secret`, and may also
    allow None. The docstring below the attribute becomes its documentation. Subclasses are dataclasses, so
    you can validate several settings together in `__post_init__` and raise ConfigException there. Attributes
    whose names start with `_` aren't settings.
    """

    def __init_subclass__(cls) -> None:
        if "__init__" in vars(cls):
            raise ConfigException(
                f"{cls.__name__} must not have `__init__`. Annotate its settings in the class, and assign "
                "its state in `open` or `__post_init__`."
            )
        _annotate_new_defaults(cls)
        _describe_attributes(cls)
        dataclass(kw_only=True, eq=False, repr=False)(cls)

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        """Create an instance from the settings in `properties`. Raises ConfigException."""
        keyed = (definition.with_key_in_use(properties) for definition in definitions(cls))
        return cls(
            **{definition.attribute: definition.parse(properties.get(definition.key)) for definition in keyed}
        )


def definitions(configurable: Any) -> tuple[Definition, ...]:
    """Return the settings of a `Configurable` class.

    Raises ConfigException if a setting has an unsupported type.
    """
    if configurable.__dataclass_params__.repr:  # a second @dataclass drops the metadata of `setting`
        raise ConfigException(f"{configurable.__name__} is a dataclass already. Remove @dataclass.")

    result = []
    for member in fields(configurable):
        if not member.init:
            continue
        annotation = _without_none(_evaluate_annotation(configurable, member))
        kafka_type = _kafka_type(annotation)
        if kafka_type is None:
            raise ConfigException(
                f"{configurable.__name__}.{member.name} is a setting, because it has an annotation. Give it "
                "one of the types str, int, float, bool, list[str], Literal, Path or Secret, or start its "
                "name with an underscore."
            )

        default = member.default if member.default_factory is MISSING else member.default_factory()
        described = {"key": member.name.replace("_", "."), "type": kafka_type, **member.metadata}
        result.append(Definition(attribute=member.name, annotation=annotation, default=default, **described))
    return tuple(result)


def documentation(configurable: Any) -> dict[str, str]:
    """Return the docstrings of a class's attributes, keyed by attribute name."""
    texts: dict[str, str] = dict(vars(configurable).get("__documentation__", {}))  # a stand-in has no source
    for class_ in reversed(configurable.__mro__[:-1]):
        try:
            body = getattr(ast.parse(dedent(inspect.getsource(class_))).body[0], "body", [])
        except (OSError, TypeError, SyntaxError):  # the source is unavailable, or can't be parsed
            continue
        for first, second in pairwise(body):
            match first, second:
                case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(value=ast.Constant(value=str(text))):
                    texts[name] = " ".join(text.split())
    return texts


def check_not_empty(text: str) -> None:
    """Reject an empty string. Use this as a setting's `check`."""
    if not text:
        raise ValueError("String must be non-empty")


def with_prefix(properties: Mapping[str, str], prefix: str) -> dict[str, str]:
    """Return the properties whose keys start with `prefix`, with the prefix removed."""
    return {key.removeprefix(prefix): text for key, text in properties.items() if key.startswith(prefix)}


def _field(default: Any, **options: Any) -> Any:
    """Return a dataclass field that gives each instance its own copy of a mutable default."""
    if type(default).__hash__ is None:
        return field(default_factory=partial(copy, default), **options)
    return field(default=default, **options)


def _annotate_new_defaults(class_: type) -> None:
    """Let `port = 2` change the default of an inherited setting.

    A dataclass would ignore such an assignment, because it has no annotation.
    """
    annotations = get_annotations(class_)
    for name, inherited in getattr(class_, "__dataclass_fields__", {}).items():
        if name in vars(class_) and name not in annotations and inherited in fields(class_):
            class_.__annotations__ = annotations = {
                **annotations,
                name: _evaluate_annotation(class_, inherited),
            }
            if not isinstance(default := vars(class_)[name], Field):
                setattr(class_, name, _field(default, init=inherited.init, metadata=inherited.metadata))


def _describe_attributes(class_: type) -> None:
    """Turn each annotated attribute into a field. Raises ConfigException if one would hide a method."""
    for name, annotation in get_annotations(class_).items():
        default = vars(class_).get(name, MISSING)
        inherited = getattr(class_.__mro__[1], name, None)
        if inspect.isfunction(inherited) or isinstance(inherited, property):
            raise ConfigException(
                f"The setting {class_.__name__}.{name} shadows an attribute of its base class. Rename it, "
                f'and use `setting(key="{name}")` to keep its key.'
            )

        is_private = name.startswith("_")
        is_plain = "ClassVar" not in str(annotation) and not isinstance(default, Field)
        if is_plain and (is_private or default is not MISSING):
            setattr(class_, name, _field(default, init=not is_private))


def _evaluate_annotation(class_: type, described: Field[Any]) -> Any:
    """Evaluate a field's annotation. Return None if it refers to a class that isn't imported."""
    owner = next(base for base in class_.__mro__ if described.name in get_annotations(base))
    holder = SimpleNamespace(__annotations__={"it": described.type})
    try:
        names = getattr(sys.modules.get(owner.__module__), "__dict__", {})
        return get_type_hints(holder, names, dict(vars(owner)) | names)["it"]
    except NameError:
        return None


def _kafka_type(annotation: Any) -> KafkaType | None:
    origin = get_origin(annotation)
    arguments = get_args(annotation)
    if origin is list and arguments not in ((), (str,)):
        return None
    if origin is Literal and not all(isinstance(argument, str) for argument in arguments):
        return None
    return _TYPES.get(origin or annotation)


def _without_none(annotation: Any) -> Any:
    if get_origin(annotation) not in (Union, UnionType):
        return annotation
    others = [member for member in get_args(annotation) if member is not NoneType]
    return others[0] if len(others) == 1 else annotation
