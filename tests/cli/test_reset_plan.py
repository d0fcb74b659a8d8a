"""Tests for offset reset plans in CSV format."""

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.cli.group_tools.csv_plan import Plan, format_plan, read_plan
from ottla.cli.java.exceptions import JavaException
from ottla.protocol.ids import TopicPartition

some_offsets = st.dictionaries(
    st.builds(TopicPartition, st.sampled_from(["t", "u.v", "w-1"]), st.integers(0, 99)),
    st.integers(0, 2**62),
    min_size=1,
    max_size=5,
)
a_group = st.text(st.characters(exclude_categories=["Cs", "Cc"]), min_size=1, max_size=8)


@given(st.dictionaries(a_group, some_offsets, min_size=1, max_size=3))
def test_a_multi_group_plan_survives_a_round_trip(
    tmp_path_factory: pytest.TempPathFactory, plan: Plan
) -> None:
    path = tmp_path_factory.mktemp("plan") / "plan.csv"
    path.write_text(format_plan(plan, with_group=True), encoding="utf-8")
    assert read_plan(str(path), None) == plan


def test_a_single_group_plan_may_omit_the_group(tmp_path: Path) -> None:
    plan = {"g": {TopicPartition("t", 0): 7, TopicPartition("t", 1): 8}}
    text = format_plan(plan, with_group=False)
    assert text == "t,0,7\nt,1,8\n"
    (tmp_path / "plan.csv").write_text(text)
    assert read_plan(str(tmp_path / "plan.csv"), "g") == plan


@pytest.mark.parametrize("line", ["t,0,soon", "t,0,1_000", "t,0,9999999999999999999", "t,0"])
def test_an_invalid_line_is_rejected(tmp_path: Path, line: str) -> None:
    path = tmp_path / "plan.csv"
    path.write_text(f"{line}\n")
    with pytest.raises(JavaException, match=f"Invalid line in the reset plan: {line}"):
        read_plan(str(path), "g")
