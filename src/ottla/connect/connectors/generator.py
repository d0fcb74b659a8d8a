"""`GeneratorSource`, a connector that produces test data."""

import json
import re
from collections.abc import Mapping
from random import Random  # noqa: TID251  # the values depend only on the seed and the number
from typing import Any, Final

from ottla import __version__
from ottla.client.runtime.ports import current_ports
from ottla.config.config_exception import invalid
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Position, SourceRecord

_PLACEHOLDER: Final = re.compile(r"\{(number|now|-?\d{1,18}\.\.-?\d{1,18}|[^{}|]*(?:\|[^{}|]*)+)\}")
_RECORDS_PER_POLL: Final = 1_000


class GeneratorSource(Source):
    """Generates test records from a JSON template.

    Strings in the template can contain `{number}` (0, 1, 2 and so on), `{now}` (milliseconds since 1970),
    `{60..100}` (a random integer) and `{ana|ben}` (a random choice). A string that consists of one numeric
    placeholder becomes a JSON number.
    """

    class_name = "ottla.connect.GeneratorSource"
    plugin_version = __version__
    can_resume_exactly = True
    poll_interval_ms = 50

    topic: str = setting(check=check_not_empty, importance="HIGH")
    """The topic to write the records to."""
    template: str = '{"number": "{number}", "bed": "bed-{1..9}", "pulse": "{55..110}", "time": "{now}"}'
    """The JSON template for each record's value."""
    key_field: str | None = None
    """The field of the value to use as the record key. By default, records have no key."""
    records_per_second: float = setting(default=10.0, at_least=0)
    """How many records to generate per second. Set it to 0 for no limit."""
    records_max: int | None = setting(default=None, at_least=0)
    """The number of records to generate. Default: unlimited."""
    seed: int = 0
    """The seed for the random values. The same seed always produces the same values."""

    def __post_init__(self) -> None:
        try:
            self._template = json.loads(self.template)
        except (ValueError, RecursionError):
            raise invalid("template", self.template, "It is not JSON") from None

        if self.key_field and not (isinstance(self._template, dict) and self.key_field in self._template):
            raise invalid("key.field", self.key_field, "The template has no such field")

    async def open(self) -> None:
        self._partition = {"generator": 0}
        self._next: int = (self.task.offset(self._partition) or {"next": 0})["next"]
        self._polled_s = current_ports().wall_s()
        self._due = 1.0

    async def poll(self) -> list[SourceRecord]:
        now_s = current_ports().wall_s()
        added = max(0, now_s - self._polled_s) * self.records_per_second
        self._due = (
            min(self._due + added, _RECORDS_PER_POLL) if self.records_per_second else _RECORDS_PER_POLL
        )

        end = self._next + int(self._due)
        numbers = range(self._next, end if self.records_max is None else min(end, self.records_max))

        self._next = self._next + len(numbers)
        self._due = self._due % 1
        self._polled_s = now_s
        return [self._generate_record(number, int(now_s * 1000)) for number in numbers]

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        if type(offset.get("next")) is not int:
            raise ConnectError("An offset needs the field next, which holds the number of the next record.")

    def _generate_record(self, number: int, now_ms: int) -> SourceRecord:
        random = Random(self.seed * 2**64 + number)  # noqa: S311
        value = _fill_template(self._template, {"number": number, "now": now_ms}, random)
        return SourceRecord(
            topic=self.topic,
            key=value[self.key_field] if self.key_field else None,
            value=value,
            source_partition=self._partition,
            source_offset={"next": number + 1},
        )


def _fill_template(template: Any, variables: Mapping[str, int], random: Random) -> Any:
    def value_of(placeholder: re.Match[str]) -> int | str:
        if "|" in placeholder[1]:
            return str(random.choice(placeholder[1].split("|")))
        if placeholder[1] in variables:
            return variables[placeholder[1]]
        return random.randint(*sorted(map(int, placeholder[1].split(".."))))

    match template:
        case dict():
            return {name: _fill_template(item, variables, random) for name, item in template.items()}
        case list():
            return [_fill_template(item, variables, random) for item in template]
        case str() if placeholder_match := _PLACEHOLDER.fullmatch(template):
            return value_of(placeholder_match)
        case str():
            return _PLACEHOLDER.sub(lambda found: str(value_of(found)), template)
    return template
