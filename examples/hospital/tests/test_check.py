from collections import Counter

import pytest

from hospital.demo.check import judge, with_patience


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
def test_the_check_finds_what_is_missing_or_doubled(
    beds: dict[str, str], bills: list[str], state: str
) -> None:
    admissions = [{"id": "A-1", "bed": "A1", "admitted_s": 0}]
    assert judge(admissions, beds, Counter(bills), now_s=60).state == state


def test_a_bill_that_does_not_come_is_late() -> None:
    verdict = judge([{"id": "A-1", "bed": "A1", "admitted_s": 0}], {"A-1": "A1"}, Counter(), now_s=60)
    assert [with_patience(verdict, waited_s).state for waited_s in (70, 130)] == ["waiting", "late"]
