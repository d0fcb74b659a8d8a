from collections import Counter

import pytest

from hospital.demo.check import judge, with_patience

STAY = {"id": "A-1", "bed": "A1", "taken_bed": "A1", "admitted_s": 0}


@pytest.mark.parametrize(
    ("beds", "bills", "state"),
    [
        ({"A-1": "A1"}, ["A-1"], "green"),
        ({"A-1": "A1"}, [], "waiting"),
        ({}, ["A-1"], "waiting"),
        ({"A-1": "A1"}, ["A-1", "A-1"], "wrong"),
        ({"A-1": "A1"}, ["A-1", "A-2"], "wrong"),
        ({"A-1": "B6"}, ["A-1"], "wrong"),
    ],
)
def test_the_check_detects_missing_and_duplicate_data(
    beds: dict[str, str], bills: list[str], state: str
) -> None:
    assert judge([STAY], beds, beds, Counter(bills), now_s=60).state == state


@pytest.mark.parametrize(("taken_bed", "state"), [("A1", "waiting"), (None, "green")])
def test_the_board_must_show_a_patient_until_discharge(taken_bed: str | None, state: str) -> None:
    stay = {**STAY, "taken_bed": taken_bed}
    assert judge([stay], {"A-1": "A1"}, [], Counter(["A-1"]), now_s=60).state == state


def test_an_overdue_bill_is_reported_as_late() -> None:
    verdict = judge([STAY], {"A-1": "A1"}, ["A-1"], Counter(), now_s=60)
    assert [with_patience(verdict, waited_s).state for waited_s in (70, 130)] == ["waiting", "late"]
