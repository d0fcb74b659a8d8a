"""Values are parsed and formatted as in Kafka."""

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from ottla.config.config_exception import ConfigException
from ottla.config.value_types import format_value, parse_type
from ottla.java.double import format_double
from tests.server.config.conftest import Ask
from tests.server.config.strategies import WORDS

TYPES = ("BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST")


def test_a_number_may_have_surrounding_whitespace_and_a_leading_plus_sign() -> None:
    assert parse_type("k", " +5\t", "INT") == 5


def test_a_number_with_thousands_of_digits_is_rejected() -> None:
    with pytest.raises(ConfigException, match="Not a number of type LONG"):
        parse_type("k", "1" * 5000, "LONG")


def test_an_empty_string_parses_as_an_empty_list() -> None:
    assert parse_type("k", " ", "LIST") == ()


def test_whitespace_around_commas_is_stripped() -> None:
    assert parse_type("k", "a , b,c ", "LIST") == ("a", "b", "c")


def test_the_error_names_the_key_and_the_value() -> None:
    with pytest.raises(
        ConfigException, match=r"^Invalid value x for configuration k: Not a number of type LONG$"
    ):
        parse_type("k", "x", "LONG")


@pytest.mark.needs("kafka")
@settings(max_examples=200, deadline=None)
@given(st.sampled_from(TYPES), st.one_of(st.sampled_from(WORDS), st.text(max_size=8)))
@example("DOUBLE", "1e-7")
@example("DOUBLE", "0x1.8p3")
@example("DOUBLE", ".5f")
@example("DOUBLE", "1d ")
@example("LIST", "a\u00a0,b")
def test_kafka_parses_every_string_to_the_same_value(kafka: Ask, type_: str, text: str) -> None:
    response = kafka("parse", type=type_, value=text)
    try:
        ours = f"ok: {format_value(parse_type('some.key', text, type_))}"
    except ConfigException as error:
        ours = f"refused: {error}"
    assert ours == response


@pytest.mark.needs("kafka")
@settings(max_examples=100, deadline=None)
@given(st.integers(-(10**6), 10**6), st.integers(-12, 8))
def test_doubles_are_formatted_as_in_kafka(kafka: Ask, mantissa: int, exponent: int) -> None:
    value = float(f"{mantissa}e{exponent}")
    assert kafka("parse", type="DOUBLE", value=repr(value)) == f"ok: {format_double(value)}"
