"""Translates text, and formats numbers and times, in the user's language."""

import re
import tomllib
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import cache
from importlib.resources import files
from typing import Final

from markupsafe import Markup, escape

from ottla.overview.phrases import in_largest_unit, in_three_digits
from ottla.overview.text import Text, fill

NAMES: Final = {"en": "English", "es": "Español"}
UNKNOWN: Final = "\N{EN DASH}"
_UTC_TIME: Final = re.compile(r"(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) UTC")
_MARKDOWN_LINK: Final = re.compile(r"\[([^][]*)\]\([^()]*\)")
_HTML_TAG: Final = re.compile(r"</?[a-z][^<>]*>")
_SPANISH_NUMBERS: Final = str.maketrans(",.", ".,")


@cache
def spanish() -> dict[str, str]:
    """Load the Spanish translations of all message templates from the files in `spanish/`."""
    entries = (files("ottla.console") / "spanish").iterdir()
    tables = (tomllib.loads(file.read_text("utf-8")) for file in entries if file.name.endswith(".toml"))
    return {english: translation for table in tables for english, translation in table.items()}


def preferred_language(accepted: str) -> str:
    """Return the first supported language in an `Accept-Language` header, defaulting to English."""
    codes = (entry.strip()[:2].lower() for entry in accepted.split(","))
    return next((code for code in codes if code in NAMES), "en")


class Language:
    """The translation and formatting helpers that templates use. The formatters display None as a dash."""

    def __init__(self, code: str) -> None:
        self.code = code
        self._translations: Mapping[str, str] = spanish() if code == "es" else {}

    def text(self, template: str, /, **arguments: object) -> str:
        """Translate a message and fill in its placeholders. Templates call this as `_`."""
        translated = {name: self.translated(value) for name, value in arguments.items()}
        return fill(self._translations.get(template, template), translated)

    def translated(self, value: object) -> object:
        """Translate `value` if it is a `Text`. Jinja calls this on every value that a template outputs."""
        return self.text(value.template, **value.arguments) if isinstance(value, Text) else value

    def description(self, text: str) -> str:
        """Translate a setting's description, and strip Ottla's Markdown or Apache Kafka's HTML."""
        text = self._translations.get(text, text)
        return _HTML_TAG.sub("", _MARKDOWN_LINK.sub(r"\1", text)).replace("`", '"')

    def number(self, value: float | None) -> str:
        if value is None:
            return UNKNOWN
        return self._digits(value, 0 if value >= 100 or value == int(value) else 1)

    def size(self, size: float | None) -> str:
        """Format a size in bytes using at most three digits and a unit."""
        if size is None:
            return UNKNOWN

        amount, decimals, unit = in_three_digits(size)
        return f"{self._digits(amount, decimals)}\N{NO-BREAK SPACE}{unit}"

    def duration(self, duration_ms: float | None) -> str:
        """Format a duration with the largest unit that fits, such as `5 min`."""
        if duration_ms is None:
            return UNKNOWN
        amount, unit = in_largest_unit(duration_ms)
        return f"{self._digits(amount, int(unit == 's' and 0 < amount < 10))}\N{NO-BREAK SPACE}{unit}"

    def time(self, at_ms: int | None) -> str:
        """Format a time in UTC. The page's script later converts it to local time."""
        try:
            at = datetime.fromtimestamp(at_ms / 1000, UTC)  # type: ignore[operator]
        except (TypeError, ValueError, OverflowError, OSError):
            return UNKNOWN if at_ms is None else str(at_ms)

        exact = at.isoformat(timespec="milliseconds")
        return Markup('<time datetime="{0}" title="{0}">{1} UTC</time>').format(
            exact, f"{at:%Y-%m-%d %H:%M:%S}"
        )

    def with_times(self, sentence: str) -> str:
        """Mark up the UTC times in a reader's or worker's report, so that the script converts them too."""
        # Use a plain string, because Python 3.11 expands the replacement with Markup.join, which escapes it.
        escaped = str(escape(self.translated(sentence)))
        html = _UTC_TIME.sub(r'<time datetime="\1T\2Z">\g<0></time>', escaped)
        return Markup(html)  # noqa: S704  # the sentence is escaped

    def _digits(self, value: float, decimals: int) -> str:
        text = f"{value:,}" if isinstance(value, int) and not decimals else f"{value:,.{decimals}f}"
        return text.translate(_SPANISH_NUMBERS) if self.code == "es" else text
