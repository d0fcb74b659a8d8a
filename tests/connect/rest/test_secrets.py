"""Secrets are hidden, and kept only where they were."""

from pathlib import Path

import pytest

from ottla.connect import ConfigException
from ottla.connect.config.plugins import Plugins
from ottla.connect.tasks.secrets import Secrets

PLUGINS = Plugins([str(Path(__file__).parent / "plugins")])
STORED = {
    "name": "lab",
    "connector.class": "rest_plugins.Lab",
    "host": "lab.example",
    "pin": "tiger",
    "transforms": "seal",
    "transforms.seal.type": "rest_plugins.Seal",
    "transforms.seal.salt": "pepper",
    "producer.override.sasl.jaas.config": 'Module required username="a" password="lion";',
}
SECRETS = Secrets(STORED, PLUGINS)


def test_settings_of_the_type_secret_and_jaas_lines_are_hidden() -> None:
    hidden = [key for key, text in SECRETS.redacted().items() if text == "[hidden]"]
    assert hidden == ["pin", "transforms.seal.salt", "producer.override.sasl.jaas.config"]


@pytest.mark.parametrize(
    ("key", "text", "is_secret"),
    [
        ("connection.password", "a", True),
        ("aws.secret.access.key", "a", True),
        ("ssl.keystore.key", "a", True),
        ("url", "postgresql://ana:tiger@db/lab", True),
        *(("url", f"postgresql://ana:{password}@db/lab", True) for password in ("a b", "a/b", "@", "a?b")),
        ("url", "postgresql://ana@ward:tiger@db/lab", True),
        ("url", "Server=db;Pwd=tiger", True),
        ("password", "${file:a:b}x", True),
        ("password", "${file:/run/secrets:lab}", False),
        ("url", "postgresql://ana:${env:PASSWORD}@db/lab", False),
        ("url", "https://db:5432/lab", False),
        ("token.endpoint.url", "https://login", False),
        ("headers", "Accept:text/plain|Authorization:Bearer tiger", True),
        ("headers", "X-Api-Key: tiger", True),
        ("url", "https://lab/results?api_key=tiger", True),
        ("key", "id", False),
    ],
)
def test_keys_and_values_that_look_like_passwords_are_secret(key: str, text: str, *, is_secret: bool) -> None:
    assert SECRETS.is_secret(key, text) == is_secret


@pytest.mark.parametrize(
    "changed",
    [
        {},
        {"tasks.max": "2", "topic": "other", "batch.size": "5", "errors.tolerance": "all"},
        {"value.converter": "StringConverter", "producer.override.linger.ms": "5"},
        {"transforms": "seal,new", "transforms.new.type": "Filter"},
        {"host": "new.example", "pin": "new"},
    ],
)
def test_a_harmless_change_keeps_the_secrets(changed: dict[str, str]) -> None:
    assert SECRETS.restore(SECRETS.redacted() | changed) == STORED | changed


@pytest.mark.parametrize(
    "changed",
    [
        {"host": "evil.example"},
        {"port": "1"},
        {"proxy": "2130706433"},
        {"connector.class": "FileStreamSource"},
        {"transforms.seal.type": "InsertField$Value"},
        {"producer.override.bootstrap.servers": "evil.example:9092"},
        {"producer.override.sasl_mechanism": "PLAIN"},
        {"topic": "[hidden]"},
    ],
)
def test_a_secret_can_not_be_sent_elsewhere(changed: dict[str, str]) -> None:
    with pytest.raises(ConfigException):
        SECRETS.restore(SECRETS.redacted() | changed)


def test_a_secret_stays_hidden_when_its_transformation_is_no_longer_listed() -> None:
    assert "pepper" not in Secrets(STORED | {"transforms": ""}, PLUGINS).redacted().values()


def test_a_worker_without_the_plugin_hides_all_its_keys_unless_it_is_one_of_java() -> None:
    missing = Secrets(STORED | {"connector.class": "gone.Lab"}, PLUGINS).redacted()
    assert [missing[key] for key in ("name", "connector.class", "pin")] == ["lab", "gone.Lab", "[hidden]"]
    assert Secrets(STORED | {"connector.class": "io.lab.Lab"}, PLUGINS).redacted()["host"] == "lab.example"


def test_a_secret_that_a_connector_has_copied_is_hidden_in_tasks_and_messages() -> None:
    assert SECRETS.redact_task({"pin": "tiger", "login": "ana/tiger"}) == {
        "pin": "[hidden]",
        "login": "ana/[hidden]",
    }
    assert SECRETS.scrub("lion was refused") == "[hidden] was refused"


def test_a_salt_in_the_name_of_a_setting_is_a_secret() -> None:
    stored = {f"column.mask.hash.MD5.with.salt.pepper{column}": column for column in "ab"}
    secrets = Secrets(stored, PLUGINS)
    assert "pepper" not in repr([secrets.redacted(), secrets.redact_task(stored), secrets.scrub(str(stored))])
    assert secrets.restore(secrets.redacted()) == stored
    with pytest.raises(ConfigException, match=r"given again(?!.*pepper)"):
        secrets.restore(dict.fromkeys(secrets.redacted(), "other"))
    patch = dict.fromkeys(stored, "other")
    assert secrets.restore(secrets.redacted() | patch) == patch
    with pytest.raises(ConfigException, match="no such secret"):
        SECRETS.restore(secrets.redacted())
