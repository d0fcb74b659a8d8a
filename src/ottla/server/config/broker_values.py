"""A broker's effective configuration: the configured values, with the defaults for the rest."""

from collections.abc import Mapping
from typing import cast

from ottla.config.value_types import Value
from ottla.server.config.definitions import BROKER, DYNAMIC_BROKER, OWN_BROKER


class BrokerValues:
    """Typed access to a validated configuration. Values are parsed on first use."""

    __slots__ = ("_parsed", "given")

    def __init__(self, given: Mapping[str, str]) -> None:
        self.given = given
        self._parsed: dict[str, Value] = {}

    def is_given(self, name: str) -> bool:
        return name in self.given

    def value(self, name: str) -> Value:
        if name not in self._parsed:
            key = BROKER.get(name) or DYNAMIC_BROKER.get(name) or OWN_BROKER[name]
            self._parsed[name] = key.parse(self.given[name]) if name in self.given else key.default_value()
        return self._parsed[name]

    def number(self, name: str) -> int:
        return cast("int", self.value(name))

    def optional_number(self, name: str) -> int | None:
        return cast("int | None", self.value(name))

    def ratio(self, name: str) -> float:
        return cast("float", self.value(name))

    def flag(self, name: str) -> bool:
        return cast("bool", self.value(name))

    def text(self, name: str) -> str:
        return cast("str", self.value(name))

    def optional_text(self, name: str) -> str | None:
        return cast("str | None", self.value(name))

    def words(self, name: str) -> tuple[str, ...]:
        """Return the value of a list setting, or () if the setting has no value."""
        return cast("tuple[str, ...] | None", self.value(name)) or ()
