"""Tests that secrets are hidden, and that a stored secret can't be moved to another setting or target."""

from pathlib import Path

import pytest

from ottla.connect import ConfigException
from ottla.connect.config.plugins import Plugins
from ottla.connect.tasks.secrets import Secrets
from tests.connect.rest.test_validation import validated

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


def test_secret_typed_settings_and_jaas_lines_are_hidden() -> None:
    hidden = [key for key, text in SECRETS.redacted().items() if text == "[hidden]"]
    assert hidden == ["pin", "transforms.seal.salt", "producer.override.sasl.jaas.config"]


PASSWORDS = ("tiger", "tiger lily", "12/tiger", "12?tiger", "12#tiger", "12,tiger", "a@tiger", "a%20tiger")
URLS = [
    *(
        ("JdbcSink", "connection.url", url)
        for url in ("postgresql+psycopg://{}db/lab", "jdbc:mysql://{}db/lab")
    ),
    ("HttpSink", "http.api.url", "https://{}lab/results"),
    ("HttpSink", "oauth2.token.url", "https://{}login"),
    ("HttpSink", "http.proxy.host", "{}proxy"),
    ("FhirSource", "fhir.url", "https://{}lab/fhir"),
    ("MqttSource", "mqtt.server.uri", "tcp://one:1883,ssl://{}two"),
    ("S3Sink", "store.url", "https://{}minio:9000"),
    ("S3Sink", "s3.proxy.url", "http://{}proxy:3128"),
    ("FileStreamSink", "value.converter.schema.registry.url", "http://one, https://{}two"),
]


def with_setting(connector: str, key: str, text: str) -> dict[str, str]:
    return {"name": "a", "connector.class": connector, "value.converter": "AvroConverter", key: text}


def shown(connector: str, key: str, text: str) -> str:
    return Secrets(with_setting(connector, key, text), PLUGINS).redacted()[key]


@pytest.mark.integration
@pytest.mark.parametrize(("connector", "key", "url"), URLS)
def test_a_url_is_hidden_only_if_it_contains_a_secret(connector: str, key: str, url: str) -> None:
    for text in (url.format(""), url.format("ana:${env:PASSWORD}@"), "${file:/run/secrets:lab}"):
        assert shown(connector, key, text) == text
    for text in (*(url.format(f"ana:{each}@") for each in PASSWORDS), url.format("") + "?password=tiger"):
        assert shown(connector, key, text) == "[hidden]"
        assert "tiger" not in str(validated(with_setting(connector, key, text)))


@pytest.mark.parametrize(
    ("connector", "key", "text"),
    [
        ("JdbcSink", "connection.url", "host=db password='tiger'"),
        ("JdbcSink", "connection.url", "jdbc:oracle:thin:ana/tiger@db"),
        ("JdbcSink", "connection.url", "jdbc:sqlserver://db;pass=tiger"),
        ("JdbcSink", "connection.url", "jdbc:postgresql://db/lab?sslpassword=tiger"),
        ("JdbcSink", "connection.url", "jdbc:postgresql://db/lab?%70assword=tiger"),
        ("JdbcSink", "connection.url", "jdbc:postgresql://db/lab&password=tiger"),
        ("JdbcSink", "connection.url", "jdbc:postgresql://db/lab;password=tiger"),
        ("JdbcSink", "connection.url", "jdbc:mysql://db/lab?user=ana;password=tiger"),
        ("JdbcSink", "connection.url", "jdbc:postgresql://db/lab?sslmode=require?password=tiger"),
        ("JdbcSink", "consumer.override.sasl.oauthbearer.client.secret", "tiger"),
        ("JdbcSink", "consumer.override.sasl.oauthbearer.config", "secret=tiger"),
        ("JdbcSink", "connection.password", "${file:a:b}tiger"),
        ("JdbcSink", "not.declared", "tiger"),
        ("JdbcSink", "consumer.override.sasl_password", "tiger"),
        ("JdbcSink", "consumer.override.not.declared", "tiger"),
        ("HttpSink", "http.api.url", "https://lab/results?code=tiger"),
        ("HttpSink", "http.api.url", "https://tiger@lab"),
        ("HttpSink", "https.ssl.key.password", "tiger"),
        ("HttpSink", "reporter.producer.ssl.keystore.key", "tiger"),
    ],
)
def test_a_secret_is_hidden_regardless_of_its_name(connector: str, key: str, text: str) -> None:
    assert shown(connector, key, text) == "[hidden]"
    assert "tiger" not in str(validated(with_setting(connector, key, text)))


@pytest.mark.parametrize(
    ("connector", "key", "text"),
    [
        ("JdbcSource", "query", "select * from a where token = 1"),
        ("JdbcSource", "connection.url", "jdbc:postgresql://ana@db/lab?sslmode=require"),
        ("JdbcSource", "connection.url", "jdbc:postgresql://db/lab?options=-c%20search_path=lab"),
        ("JdbcSource", "producer.override.linger.ms", "5"),
        ("JdbcSource", "producer.override.sasl.oauthbearer.scope", "kafka"),
        ("JdbcSource", "topic.creation.default.partitions", "5"),
        ("JdbcSource", "value.converter.schemas.enable", "false"),
        ("HttpSink", "http.api.url", "https://lab/results?id=${key}"),
        ("Postgres", "column.mask.with.3.chars", "public.users.password"),
    ],
)
def test_a_declared_non_secret_setting_is_shown_even_if_it_looks_secret(
    connector: str, key: str, text: str
) -> None:
    assert shown(connector, key, text) == text


@pytest.mark.parametrize(
    ("connector", "key", "text"),
    [
        ("JdbcSink", "connection.url", "postgresql://ana:tig%65r@db/lab"),
        ("HttpSink", "http.api.url", "https://lab?code=tiger"),
        ("HttpSink", "headers", "Accept:text/plain|Authorization:Bearer tiger"),
    ],
)
def test_a_secret_inside_a_value_is_hidden_in_messages(connector: str, key: str, text: str) -> None:
    assert Secrets(with_setting(connector, key, text), PLUGINS).scrub("No tiger.") == "No [hidden]."


@pytest.mark.parametrize("secret", ["tiger\\lily", "BEGIN\ntiger\nEND"])
def test_a_secret_is_also_hidden_in_its_python_repr(secret: str) -> None:
    assert Secrets(STORED | {"pin": secret}, PLUGINS).scrub(f"No {secret!r}.") == "No '[hidden]'."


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
def test_a_secret_cannot_be_sent_elsewhere(changed: dict[str, str]) -> None:
    with pytest.raises(ConfigException):
        SECRETS.restore(SECRETS.redacted() | changed)


def test_an_undeclared_setting_is_preserved_until_the_plugin_changes() -> None:
    secrets = Secrets(STORED | {"file": "tiger"}, PLUGINS)
    given = secrets.redacted() | {"host": "new.example", "pin": "new"}
    assert secrets.restore(given)["file"] == "tiger"
    with pytest.raises(ConfigException, match="file must be provided again"):
        secrets.restore(given | {"connector.class": "FileStreamSource"})


def test_a_secret_stays_hidden_when_its_transformation_is_no_longer_listed() -> None:
    assert "pepper" not in Secrets(STORED | {"transforms": ""}, PLUGINS).redacted().values()


def test_a_worker_without_the_plugin_hides_all_its_settings() -> None:
    missing = Secrets(STORED | {"connector.class": "gone.Lab"}, PLUGINS).redacted()
    assert [missing[key] for key in ("name", "connector.class", "pin")] == ["lab", "gone.Lab", "[hidden]"]


def test_a_secret_that_a_connector_has_copied_is_hidden_in_tasks_and_messages() -> None:
    assert SECRETS.redact_task({"pin": "tiger", "login": "ana/tiger"}) == {
        "pin": "[hidden]",
        "login": "ana/[hidden]",
    }
    assert SECRETS.scrub("lion was refused") == "[hidden] was refused"


def test_a_salt_in_a_setting_name_is_treated_as_a_secret() -> None:
    stored = {f"column.mask.hash.MD5.with.salt.pepper{column}": column for column in "ab"}
    secrets = Secrets(stored, PLUGINS)
    assert "pepper" not in repr([secrets.redacted(), secrets.redact_task(stored), secrets.scrub(str(stored))])
    assert secrets.restore(secrets.redacted()) == stored
    with pytest.raises(ConfigException, match=r"provided again(?!.*pepper)"):
        secrets.restore(dict.fromkeys(secrets.redacted(), "other"))
    patch = dict.fromkeys(stored, "other")
    assert secrets.restore(secrets.redacted() | patch) == patch
    with pytest.raises(ConfigException, match="no such secret"):
        SECRETS.restore(secrets.redacted())
