"""Tests for working out which topics and tasks a Kafka Streams application needs."""

import pytest

from ottla.protocol.errors import ApiError
from ottla.protocol.streams_topic_plan import StreamsStatusCode, TopicPlan, plan_topics
from ottla.protocol.streams_topology import CopartitionGroup, Subtopology, Topology
from tests.server.core.groups.applications import internal, subtopology


def plan(*subtopologies: Subtopology, **existing: int) -> TopicPlan:
    return plan_topics(Topology(0, subtopologies), existing.get)


def missing(found: TopicPlan) -> dict[str, int]:
    return {topic.name: topic.partitions for topic in found.missing}


def test_repartition_topics_inherit_the_upstream_partition_count() -> None:
    first = subtopology("0", "a", "b", repartition_sink_topics=("r",))
    second = subtopology(
        "1", repartition_source_topics=(internal("r"),), state_changelog_topics=(internal("c"),)
    )
    found = plan(first, second, a=2, b=3)
    assert (found.task_counts, missing(found)) == ({"0": 3, "1": 3}, {"c": 3, "r": 3})


def test_a_repartition_topic_can_set_its_own_partition_count() -> None:
    first = subtopology("0", "a", repartition_sink_topics=("r",))
    second = subtopology("1", repartition_source_topics=(internal("r", 5),))
    assert plan(first, second, a=2).task_counts == {"0": 2, "1": 5}


def test_joined_topics_must_have_the_same_partition_count() -> None:
    joined = subtopology("0", "a", "b", copartition_groups=(CopartitionGroup((0, 1), (), ()),))
    assert plan(joined, a=2, b=2).problem is None
    problem = plan(joined, a=2, b=3).problem
    assert problem is not None
    assert problem.status is StreamsStatusCode.INCORRECTLY_PARTITIONED_TOPICS


def test_a_repartition_topic_adopts_the_partition_count_of_its_join_partner() -> None:
    first = subtopology("0", "a", repartition_sink_topics=("r",))
    groups = (CopartitionGroup((0,), (), (0,)),)
    second = subtopology("1", "b", repartition_source_topics=(internal("r"),), copartition_groups=groups)
    assert missing(plan(first, second, a=2, b=7)) == {"r": 7}


def test_missing_source_topics_are_reported() -> None:
    problem = plan(subtopology("0", "a", "b", "c", "d", "e"), c=1).problem
    assert problem == (
        StreamsStatusCode.MISSING_SOURCE_TOPICS,
        "Source topics a, b, d and 1 additional topics are missing.",
    )


def test_an_existing_changelog_with_the_wrong_partition_count_is_reported() -> None:
    problem = plan(subtopology("0", "a", state_changelog_topics=(internal("c"),)), a=2, c=3).problem
    assert problem is not None
    assert problem.detail == "Existing topic c has different number of partitions: expected 2, found 3"


@pytest.mark.parametrize(
    ("sinks", "reason"), [(("r",), "There may be loops"), ((), "never used as a sink topic")]
)
def test_a_topology_that_can_never_work_is_rejected(sinks: tuple[str, ...], reason: str) -> None:
    loop = subtopology("0", repartition_source_topics=(internal("r"),), repartition_sink_topics=sinks)
    with pytest.raises(ApiError, match=reason):
        plan(loop)
