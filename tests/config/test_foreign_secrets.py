"""Tests that the console and exports mask secrets in the configs that Java workers send."""

import pytest

from ottla.config.foreign_secrets import without_secrets
from ottla.config.settings import HIDDEN


@pytest.mark.parametrize(
    "config",
    [
        {"database.password": "x"},
        {"db.pwd": "x"},
        {"connection.url": "jdbc:oracle:thin:ana/x@db:1521/ward"},
        {"aws.secret.access.key": "x"},
        {"producer.override.sasl.jaas.config": "x"},
        {"connection.url": "postgresql://ana:x@db/ward"},
        {"connection.url": "jdbc:postgresql://db/ward?password=x"},
    ],
)
def test_a_secret_is_hidden(config: dict[str, str]) -> None:
    assert list(without_secrets(config).values()) == [HIDDEN]


def test_variables_and_converters_are_shown() -> None:
    config = {
        "database.password": "${file:/secrets:db}",
        "header.converter": "Simple",
        "key.converter": "Text",
    }
    assert without_secrets(config) == config
