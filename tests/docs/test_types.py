"""Tests that the Python client examples pass type checking."""

import os
import subprocess
import sys
from pathlib import Path

from tests.docs.page import blocks
from tests.support.paths import ROOT

PAGES = ("python", "tutorial")
TYPED_RECORDS = """
from typing import assert_type

from ottla.client import Consumer, ConsumerRecord, Producer, ShareConsumer, Topic, blocking, nullable

pulses = Topic("pulses", key=str, value=int)
Pulse = ConsumerRecord[str, int]


async def main() -> None:
    assert_type(await anext(aiter(Consumer(pulses))), Pulse)
    assert_type(await anext(ShareConsumer(pulses, group_id="ward")), Pulse)
    assert_type(next(blocking.Consumer(pulses)), Pulse)
    assert_type(next(blocking.ShareConsumer(pulses, group_id="ward")), Pulse)
    assert_type(next(blocking.Consumer("pulses")).value, bytes | None)
    assert_type(next(blocking.Consumer(Topic("pulses", value=nullable(int)))).value, int | None)
    assert_type(next(blocking.Consumer(["a", "b"])).value, bytes | None)
    assert_type(next(blocking.Consumer([pulses, pulses])), Pulse)
    notes = Topic("notes", key=str, value=str)
    both: Consumer[str, int | str] = Consumer([pulses, notes])
    assert_type((await anext(aiter(both))).value, int | str)
    assert_type(next(blocking.Consumer[str, int | str]([pulses, notes])).value, int | str)
    # --strict reports these comments if the wrong values are accepted.
    await Producer().send(pulses, "fast", key="ana")  # type: ignore
    blocking.Producer().send(pulses, "fast", key="ana")  # type: ignore
    Consumer[str, int]([pulses, notes])  # type: ignore
    from ottla.client import Prodcuer  # type: ignore
"""
TYPE_FORMS = """
from dataclasses import dataclass
from typing import Annotated, Literal, assert_type

from ottla.client import Topic, nullable


@dataclass
class Admitted:
    bed: int


@dataclass
class Discharged:
    reason: str


assert_type(Topic("t"), Topic[bytes | None, bytes | None])
assert_type(Topic("t", key=str, value=list[int]), Topic[str, list[int]])
assert_type(Topic("t", value=Admitted | Discharged), Topic[bytes | None, Admitted | Discharged])
assert_type(Topic("t", key=str, value=Admitted | None), Topic[str, Admitted | None])
assert_type(Topic("t", key=str, value=Annotated[int, "bpm"]), Topic[str, int])
assert_type(Topic("t", key=Literal["icu", "er"]), Topic[Literal["icu", "er"], bytes | None])
assert_type(Topic("t", key=str | None, value=nullable(int)), Topic[str | None, int | None])
assert_type(Topic("t", key=nullable(str), value=int | None), Topic[str | None, int | None])
assert_type(Topic("t", key=Literal["icu"], value=int | None), Topic[Literal["icu"], int | None])
Topic("t", value=72)  # type: ignore
"""


def test_mypy_accepts_each_example_and_infers_record_types_from_the_topic(tmp_path: Path) -> None:
    (tmp_path / "typed_records.py").write_text(TYPED_RECORDS)
    (tmp_path / "type_forms.py").write_text(TYPE_FORMS)
    for page in PAGES:
        for block in blocks(ROOT / f"docs/clients/{page}.md"):
            if block.language == "python":
                name = block.note.partition("saved as ")[2] or f"{page}-line-{block.line}.py"
                (tmp_path / name).write_text(block.text)
    # On PYTHONPATH, mypy treats Ottla as an installed package, which needs `py.typed`.
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "src")}
    command = [sys.executable, "-m", "mypy", "--strict", "."]
    checked = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert checked.returncode == 0, checked.stdout + checked.stderr
