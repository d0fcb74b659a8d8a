"""Tests that problems found by the coordinator are printed with advice on how to fix them."""

from ottla.streams.group.problems import Problem, ProblemCode
from ottla.streams.topology.reset_advice import RESET_WARNING


def test_advice_is_appended_as_a_separate_sentence() -> None:
    missing = Problem(ProblemCode.MISSING_SOURCE_TOPICS, "Source topics lines are missing.")
    assert missing.text("ottla topics") == (
        "Source topics lines are missing. Create them first, for example with ottla topics --create."
    )
    changed = Problem(ProblemCode.INCORRECTLY_PARTITIONED_TOPICS, "Existing topic c: expected 1, found 2")
    assert changed.text("ottla topics").startswith(
        "Existing topic c: expected 1, found 2. Topics that are joined"
    )
    assert changed.text("ottla topics").endswith(f"run the `reset` command. {RESET_WARNING}")
