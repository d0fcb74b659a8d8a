"""The annotated attributes of a class are its settings."""

from pathlib import Path
from typing import Literal

import pytest

from ottla.config.settings import Configurable, documentation
from ottla.connect import ConfigException, Secret, setting


class Lab(Configurable):
    host: str
    """The laboratory's
    server."""
    port: int = setting(default=2575, type="INT", at_least=1, at_most=65_535)
    uses_tls: bool = setting(default=False, key="ssl.enable")
    wards: list[str] = setting(default=[])
    mode: Literal["push", "pull"] = "pull"
    key_file: Path | None = None
    password: Secret | None = None


def test_strings_are_converted_to_the_annotated_types() -> None:
    given = {
        "host": " a ",
        "port": "1",
        "ssl.enable": "TRUE",
        "wards": "x, y",
        "mode": "PUSH",
        "key.file": "k",
    }
    lab = Lab.from_properties(given)
    assert (lab.host, lab.port, lab.uses_tls, lab.wards, lab.mode) == ("a", 1, True, ["x", "y"], "push")
    assert lab.key_file == Path("k")


@pytest.mark.parametrize(
    ("key", "text", "reason"),
    [
        ("port", "x", "Not a number of type INT"),
        ("port", "1_0", "Not a number of type INT"),
        ("port", str(2**31), "Not a number of type INT"),
        ("port", "0", "Value must be at least 1"),
        ("ssl.enable", "yes", "Expected value to be either true or false"),
        ("mode", "", "String must be one of: push, pull"),
    ],
)
def test_an_invalid_value_is_rejected_with_the_kafka_error_message(key: str, text: str, reason: str) -> None:
    with pytest.raises(ConfigException, match=f"^Invalid value {text} for configuration {key}: {reason}$"):
        Lab.from_properties({"host": "a", key: text})


def test_a_setting_without_a_default_is_required() -> None:
    with pytest.raises(ConfigException, match='Missing required configuration "host"'):
        Lab.from_properties({})


def test_a_secret_is_not_printed() -> None:
    assert f"{Lab.from_properties({'host': 'a', 'password': 'word'}).password}" == "[hidden]"


def test_the_docstring_below_a_setting_documents_it() -> None:
    assert documentation(Lab) == {"host": "The laboratory's server."}


def test_an_attribute_that_is_not_a_setting_gets_a_helpful_error() -> None:
    class Wrong(Configurable):
        rows: dict[str, int]

    with pytest.raises(ConfigException, match=r"Wrong\.rows is a setting, because it has an annotation"):
        Wrong.from_properties({})
