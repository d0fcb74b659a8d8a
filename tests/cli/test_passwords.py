"""Tests that passwords are hidden in messages."""

import pytest

from ottla.cli.kafka.configs.passwords import without_passwords
from ottla.server.config.definitions import BROKER


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        (
            "SCRAM-SHA-256=[iterations=4096,password=a,b c]",
            "SCRAM-SHA-256=[iterations=4096,password=[hidden]]",
        ),
        ("ssl.key.password=a,x=1 --broker 1", "ssl.key.password=[hidden],x=1 --broker 1"),
        ("password=a --user u", "password=[hidden] --user u"),
        (
            """Module required username="u" password="a;b";""",
            """Module required username="u" password=[hidden];""",
        ),
    ],
)
def test_passwords_are_hidden(text: str, shown: str) -> None:
    assert without_passwords(text) == shown


@pytest.mark.parametrize(
    "key", [key.name for key in BROKER if key.is_sensitive and "certificate" not in key.name]
)
def test_the_value_of_every_secret_setting_is_hidden(key: str) -> None:
    assert without_passwords(f"{key}=canary,a=1") == f"{key}=[hidden],a=1"


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("ssl.keystore.key", "-----BEGIN KEY-----\ncanary\n-----END KEY-----"),
        ("plain.sasl.jaas.config", '[Module required user_ana="a,b=c";]'),
    ],
)
def test_a_multi_word_secret_is_hidden_completely(key: str, value: str) -> None:
    assert without_passwords(f"{key}={value} --alter") == f"{key}=[hidden] --alter"
