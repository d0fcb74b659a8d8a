"""Precompiled `struct.Struct` constants for generated modules. Adjacent fixed-size fields share one."""

from tools.messages.definitions import FieldSpec
from tools.messages.types import CODES

_LETTERS = {
    "b": "B",
    "h": "H",
    "i": "I",
    "q": "Q",
    "H": "W",
    "I": "L",
    "d": "D",
    "?": "Z",
    "16s": "U",
    "B": "T",
}
TAG_COUNT = "B"


class FixedStructs:
    """One module's `Struct` constants. Each is named after its format, so equal formats are shared."""

    def __init__(self) -> None:
        self._formats: dict[str, str] = {}

    def name(self, fields: list[FieldSpec], *, with_tag_count: bool) -> str:
        codes = [CODES[field.type] for field in fields] + [TAG_COUNT] * with_tag_count
        name = "_" + "".join(_LETTERS[code] for code in codes)
        self._formats[name] = "".join(codes)
        return name

    def lines(self) -> list[str]:
        return [f'{name}: Final = Struct(">{self._formats[name]}")' for name in sorted(self._formats)]
