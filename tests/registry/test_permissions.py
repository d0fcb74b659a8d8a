"""Tests for mapping a subject to the topic that controls access to it."""

import pytest

from ottla.registry.permissions import topic_of


@pytest.mark.parametrize("name", ["key", "value", "ward.Bed", "Admisión", "Page[Bed, int]", "Bed change"])
def test_a_subject_maps_to_its_topic_for_any_record_name(name: str) -> None:
    assert topic_of(f"ward-stays-{name}") == "ward-stays"


@pytest.mark.parametrize("subject", ["ward.Bed", "north-ward/bed.json", "north-ward.proto"])
def test_a_shared_subject_has_no_topic(subject: str) -> None:
    assert topic_of(subject) is None
