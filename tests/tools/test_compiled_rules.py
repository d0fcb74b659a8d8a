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
    "def outer():\n    def inner(): ...": "nested function",
    "def read(log):\n    end = log.end\n    call(lambda: log.flush(), lambda: end)": "each other's variables",
    "sizes = (segment.size for segment in segments)": "into a list",
    "first = takewhile(is_old, (segment for segment in segments))": "into a list",
    "async def read(): ...": "coroutine",
    "class Missing:\n    def __getattr__(self, name): ...": "bypasses __getattr__",
    "if not TYPE_CHECKING:\n    from rpds import Map": "mypy skips",
    "if TYPE_CHECKING:\n    from immutables import Map\nelse:\n    from rpds import Map": "mypy skips",
    "class Segments:\n    def __len__(self): ...": "Define `__bool__`",
    "def steps():\n    try: ...\n    except OSError: yield": "leak this exception",
    "def steps():\n    try: yield\n    finally: release()": "skips `finally`",
    "def steps():\n    with lock: yield from wait()": "doesn't exit `with`",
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


@pytest.mark.parametrize("rest", [": yield", " -> Steps[Response]: return _in_steps(request)"])
def test_a_compiled_handler_may_not_run_in_steps(rest: str) -> None:
    (problem,) = problems("ottla.server.requests.apis.data.fetch", f"def fetch(request){rest}")
    assert "compiled generator" in problem


def test_an_interpreted_class_may_only_inherit_from_a_compiled_class_that_allows_it() -> None:
    source = "from ottla.{} import {name}\nclass Mine({name}[int]): ..."
    assert problems(_INTERPRETED, source.format("protocol.wire.message", name="Message")) == []
    (problem,) = problems(_INTERPRETED, source.format("server.core.state_machine.deferred", name="Deferred"))
    assert "allow_interpreted_subclasses" in problem


@pytest.mark.parametrize(
    "source",
    [
        _TWO_ERRORS.format("BatchRefused"),
        "size = sum(segment.size for segment in segments)",
        "names = ', '.join(str(segment) for segment in segments)",
        "if TYPE_CHECKING:\n    from mypy_extensions import i64",
        "def steps():\n    with suppress(OSError): yield",
        "def read(log):\n    wait(lambda: log.flush(), lambda error: report(error), key=lambda log: log.end)",
        "class Log:\n    @property\n    def size(self): ...",
    ],
)
def test_ordinary_code_is_accepted(source: str) -> None:
    assert problems(_COMPILED, source) == []
