"""Describes why a reader schema can't read a writer schema's data, and how to change schemas safely."""

from typing import Final, NamedTuple

from ottla.schemas.errors import InvalidSchema, shown

_STEPS_MAX: Final = 300_000
"""The maximum number of comparison steps per request. That many steps take about two seconds."""
PATH_LENGTH_MAX: Final = 250
"""The maximum length of a path, which is longer than any error message displays. Without a limit, a recursive
schema could produce very long paths."""


class Rule(NamedTuple):
    """A compatibility rule, with the messages to show when it is violated.

    The messages can use `{reader}`, `{writer}` and the conflict's details as placeholders.
    """

    name: str
    problem: str
    if_reader_is_new: str
    """The advice for a change that is not backward compatible."""
    if_writer_is_new: str
    """The advice for a change that is not forward compatible."""

    def at(self, path: str, **details: object) -> "Conflict":
        return Conflict(self, path, tuple((name, shown(detail)) for name, detail in details.items()))


class Conflict(NamedTuple):
    """A rule violation at a particular path in a schema."""

    rule: Rule
    path: str
    details: tuple[tuple[str, str], ...]

    def describe(self, old: str, *, is_reader_new: bool) -> str:
        """Format the path, rule and advice. `old` names the other schema, such as `version 2`."""
        reader, writer = ("the new schema", old) if is_reader_new else (old, "the new schema")
        advice = self.rule.if_reader_is_new if is_reader_new else self.rule.if_writer_is_new
        text = f"{self.rule.problem} {advice}".format(reader=reader, writer=writer, **dict(self.details))
        return f"{shown(self.path)} breaks {self.rule.name}: {text}"


class Budget:
    """Limits the work per request, since even small schemas can need exponentially many steps."""

    def __init__(self, steps: int = _STEPS_MAX) -> None:
        self._steps = steps
        self._paid: set[str] = set()

    def spend_once(self, key: str, steps: int) -> None:
        """Charge `steps` only once per `key`, for work whose result is cached. Raises InvalidSchema."""
        if key not in self._paid:
            self._paid.add(key)
            self.spend(steps)

    def spend(self, steps: int = 1) -> None:
        """Charge `steps` to the budget. Raises InvalidSchema if the budget is used up."""
        self._steps -= steps
        if self._steps < 0:
            raise InvalidSchema(
                "it is too complex to be compared with the earlier versions. Use fewer alternatives, "
                "or a non-transitive compatibility level."
            )
