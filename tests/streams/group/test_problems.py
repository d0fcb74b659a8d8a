"""Problems that the coordinator finds are printed with what to do."""

from ottla.streams.group.problems import Problem, ProblemCode
from ottla.streams.topology.reset_advice import RESET_WARNING


def test_advice_is_a_sentence_of_its_own() -> None:
    missing = Problem(ProblemCode.MISSING_SOURCE_TOPICS, "Source topics lines are missing.")
    assert missing.text("ottla topics") == (
        "Source topics lines are missing. Create them first, for example with ottla topics --create."
    )
    changed = Problem(ProblemCode.INCORRECTLY_PARTITIONED_TOPICS, "Existing topic c: expected 1, found 2")
    assert changed.text("ottla topics").startswith(
        "Existing topic c: expected 1, found 2. Topics that are joined"
    )
    assert changed.text("ottla topics").endswith(f"run the `reset` command. {RESET_WARNING}")
