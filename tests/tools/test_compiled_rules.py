"""Tests that `make check` rejects the constructs that behave differently when compiled."""

import pytest
from tools.compiled_rules import problems

from ottla.compiled import MODULES

_COMPILED = MODULES[0]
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
    "def outer():\n    def inner(): ...": "Don't nest it",
    "sizes = (segment.size for segment in segments)": "into a list",
    "first = takewhile(is_old, (segment for segment in segments))": "into a list",
    "async def read(): ...": "coroutine",
    "class Missing:\n    def __getattr__(self, name): ...": "bypasses __getattr__",
    "class Segments:\n    def __len__(self): ...": "Define `__bool__`",
    "if not TYPE_CHECKING:\n    from rpds import Map": "mypy skips",
    "if TYPE_CHECKING:\n    from immutables import Map\nelse:\n    from rpds import Map": "mypy skips",
    "def steps():\n    try: ...\n    except OSError: yield": "leak this exception",
    "def steps():\n    try: yield\n    finally: release()": "skips `finally`",
    "def steps():\n    with lock: yield from wait()": "doesn't exit `with`",
    "names = self.__slots__": "doesn't list its fields",
    "fields = vars(request)": "doesn't list its fields",
    "twin = copy(self)": "can't be copied",
    "twin = copy.deepcopy(self)": "can't be copied",
}


@pytest.mark.parametrize(("source", "remedy"), _TRAPS.items())
def test_each_trap_is_rejected_only_in_a_compiled_module(source: str, remedy: str) -> None:
    (problem,) = problems(_COMPILED, source)
    assert remedy in problem
    assert problems(_INTERPRETED, source) == []


def test_an_interpreted_class_may_not_inherit_from_a_compiled_one() -> None:
    source = (
        "from ottla.client.core.producer.partitioner import Partitioner\nclass Mine(Partitioner[int]): ..."
    )
    (problem,) = problems(_INTERPRETED, source)
    assert problem.startswith("src/ottla/server/requests/forwarding.py:2: Partitioner is compiled")


@pytest.mark.parametrize(
    "source",
    [
        _TWO_ERRORS.format("BatchRefused"),
        "size = sum(segment.size for segment in segments)",
        "names = ', '.join(str(segment) for segment in segments)",
        "if TYPE_CHECKING:\n    from mypy_extensions import i64",
        "def spans():\n    try: yield\n    except IndexError: raise InvalidRecord",
        "class Log:\n    @property\n    def size(self): ...",
    ],
)
def test_ordinary_code_is_accepted(source: str) -> None:
    assert problems(_COMPILED, source) == []
