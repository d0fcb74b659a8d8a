"""English messages that remember their template and arguments, so the console can translate them."""

from collections.abc import Mapping
from typing import Self


class Text(str):
    """A string that remembers its template, such as `Text("Broker {id} is down.", id=3)`.

    A template can provide both singular and plural forms: `Text("{n} topic|{n} topics", n=2)`.
    """

    template: str
    arguments: Mapping[str, object]

    def __new__(cls, template: str, /, **arguments: object) -> Self:
        text = super().__new__(cls, fill(template, arguments))
        text.template = template
        text.arguments = arguments
        return text


def fill(template: str, arguments: Mapping[str, object]) -> str:
    """Fill in a template, using its singular form if the `n` argument is 1."""
    singular, _, plural = template.partition("|")
    return (plural if plural and arguments["n"] != 1 else singular).format_map(arguments)
