"""Tests for the source connector that generates sample records."""

import pytest

from ottla.connect import ConfigException
from ottla.connect.connectors.generator import GeneratorSource
from ottla.testing import SourceDriver, check_source

FAST = {"topic": "t", "records.per.second": 0}


def test_the_generator_resumes_without_gaps_or_duplicates() -> None:
    check_source(GeneratorSource, lambda: {**FAST, "template": '"{number}"', "records.max": 3}, [0, 1, 2])


def test_placeholders_are_filled_in_at_any_depth() -> None:
    template = '{"bed": "bed-{7..7}", "signs": [{"bpm": "{60..60}", "unit": "{bpm|bpm}"}], "other": "{x}"}'
    with SourceDriver(GeneratorSource, {**FAST, "template": template, "key.field": "bed"}) as source:
        [record] = source.read(1)
    assert (record.key, record.value["signs"], record.value["other"]) == (
        "bed-7",
        [{"bpm": 60, "unit": "bpm"}],
        "{x}",
    )


def test_the_generator_stops_after_its_last_record() -> None:
    with SourceDriver(GeneratorSource, {**FAST, "records.max": 5}) as source:
        assert len(source.read()) == 5


def test_a_template_that_is_not_json_is_rejected() -> None:
    with pytest.raises(ConfigException, match="It is not JSON"):
        SourceDriver(GeneratorSource, {**FAST, "template": "{"})
