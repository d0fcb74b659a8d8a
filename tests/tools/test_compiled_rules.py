"""Tests that `make check` rejects the constructs that behave differently when compiled."""

import pytest
from tools.compiled_rules import problems

from ottla.compiled import WIDE_MODULES

_COMPILED = WIDE_MODULES[0]
_INTERPRETED = "ottla.server.requests.forwarding"
_TWO_ERRORS = """
def append():
    try: ...
    except BatchRefused as refused: ...
    try: ...
    except {} as refused: ...
"""
_TRAPS = {
    _TWO_ERRORS.format("AppendRefused"): "one type",
    "def outer():\n    @cache\n    def inner(): ...": "can't be nested",
    "sizes = (segment.size for segment in segments)": "into a list",
    "first = takewhile(is_old, (segment for segment in segments))": "into a list",
    "async def read(): ...": "coroutine",
    "class Missing:\n    def __getattr__(self, name): ...": "bypasses __getattr__",
    "if not TYPE_CHECKING:\n    from rpds import Map": "mypy skips",
    "if TYPE_CHECKING:\n    from immutables import Map\nelse:\n    from rpds import Map": "mypy skips",
    "names = self.__slots__": "doesn't list its fields",
    "fields = vars(request)": "no dictionary",
    "fields = request.__dict__": "no dictionary",
    "twin = copy(self)": "can't be copied",
}


@pytest.mark.parametrize(("source", "remedy"), _TRAPS.items())
def test_each_trap_is_rejected_only_in_a_compiled_module(source: str, remedy: str) -> None:
    (problem,) = problems(_COMPILED, source)
    assert remedy in problem
    assert problems(_INTERPRETED, source) == []


@pytest.mark.parametrize("source", ["message.__slots__", "kind.__annotations__", "copy.deepcopy(services)"])
def test_an_interpreted_module_may_not_inspect_or_copy_other_objects(source: str) -> None:
    (problem,) = problems(_INTERPRETED, f"\n{source}")
    assert problem.startswith("src/ottla/server/requests/forwarding.py:2: ")


@pytest.mark.parametrize(
    "source",
    [
        _TWO_ERRORS.format("BatchRefused"),
        "size = sum(segment.size for segment in segments)",
        "names = ', '.join(str(segment) for segment in segments)",
        "if TYPE_CHECKING:\n    from mypy_extensions import i64",
        "class Log:\n    @property\n    def size(self): ...",
    ],
)
def test_ordinary_code_is_accepted(source: str) -> None:
    assert problems(_COMPILED, source) == []
