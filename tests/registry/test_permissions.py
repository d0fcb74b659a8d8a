"""Which topic decides about a subject."""

import pytest

from ottla.registry.permissions import topic_of


@pytest.mark.parametrize("name", ["key", "value", "ward.Bed", "Admisión", "Page[Bed, int]", "Bed change"])
def test_the_subject_of_any_record_has_its_topic(name: str) -> None:
    assert topic_of(f"ward-stays-{name}") == "ward-stays"


@pytest.mark.parametrize("subject", ["ward.Bed", "north-ward/bed.json", "north-ward.proto"])
def test_a_shared_subject_has_no_topic(subject: str) -> None:
    assert topic_of(subject) is None
