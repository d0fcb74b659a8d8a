"""Tests for parsing the login module in `sasl.jaas.config`."""

import pytest

from ottla.config.config_exception import ConfigException
from ottla.net.sasl.jaas import parse_jaas


def test_the_module_class_and_options_are_parsed() -> None:
    module = parse_jaas("org.apache.PlainLoginModule required username=\"ana\" user_ana='a;b' debug=true;")
    assert module.name == "org.apache.PlainLoginModule"
    assert module.options == {"username": "ana", "user_ana": "a;b", "debug": "true"}


def test_quotes_and_backslashes_are_escaped() -> None:
    assert parse_jaas(r'Module required password="a\"b\\c";').options == {"password": 'a"b\\c'}


def test_comments_are_ignored() -> None:
    assert parse_jaas("Module /* one */ required // two\n password=x;").options == {"password": "x"}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "Login module not specified in JAAS config"),
        ("Module", "Login module control flag not specified in JAAS config"),
        ("Module username=x;", "Invalid login module control flag 'username' in JAAS config"),
        ("Module required username;", "Value not specified for key 'username' in JAAS config"),
        ("Module required username=;", "Value not specified for key 'username' in JAAS config"),
        ("Module required username=x", "JAAS config entry not terminated by semi-colon"),
        ("A required; B required;", "JAAS config property contains 2 login modules, should be 1 module"),
    ],
)
def test_invalid_jaas_syntax_is_rejected_with_the_kafka_error_message(text: str, message: str) -> None:
    with pytest.raises(ConfigException) as raised:
        parse_jaas(text)
    assert str(raised.value) == message


def test_the_repr_of_a_module_hides_its_passwords() -> None:
    assert "secret" not in repr(parse_jaas("Module required password=secret;"))
