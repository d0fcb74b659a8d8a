import json
import re
from importlib.resources import files
from typing import get_args, get_type_hints

from hospital.demo.faults import FAULTS, describe
from hospital.events import Alert


def translated(directory: str) -> set[str]:
    return set(json.loads((files("hospital") / directory / "spanish.json").read_bytes()))


def test_each_kind_of_alert_has_a_translation() -> None:
    assert set(get_args(get_type_hints(Alert)["kind"])) <= translated("services/board/page")


def test_each_refusal_has_a_translation() -> None:
    source = (files("hospital") / "services/admissions.py").read_text()
    assert set(re.findall(r'HTTPException\(\d+, "(.*)"', source)) <= translated("services/board/page")


def test_each_button_has_a_translation() -> None:
    assert {text for name in FAULTS for text in describe(name)} <= translated("demo/page")
