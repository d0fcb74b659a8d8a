"""Tests for a connector's client settings, and for what a connector may override."""

from pathlib import Path

import pytest

from ottla.connect import ConfigException
from ottla.connect.tasks.clients import admin_settings, consumer_group, consumer_settings
from tests.connect.tasks.running import Collector, configured, worker_config

POLICY = "connector.client.config.override.policy"
LOGIN = {
    "security.protocol": "SASL_SSL",
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": 'PlainLoginModule required username="worker" password="secret";',
    "ssl.keystore.key": "secret",
}
OWN_LOGIN = 'PlainLoginModule required username="own" password="own";'


def admin(overrides: dict[str, str], worker: dict[str, str] | None = None) -> dict[str, str]:
    keys = {f"admin.override.{key}": text for key, text in overrides.items()}
    properties: dict[str, str] = admin_settings(configured(Collector(), keys), worker_config(keys=worker))[
        "properties"
    ]
    return properties


def test_the_connector_overrides_the_worker_which_overrides_the_defaults() -> None:
    worker = worker_config(keys={"consumer.max.poll.records": "1", "consumer.auto.offset.reset": "latest"})
    keys = {
        "name": "n",
        "consumer.override.max.poll.records": "2",
        "consumer.override.enable_auto_commit": "true",
    }
    properties = consumer_settings(configured(Collector(), keys), worker)["properties"]
    names = ("max.poll.records", "auto.offset.reset", "enable.auto.commit", "group.id")
    assert [properties[name] for name in names] == ["2", "latest", "false", "connect-n"]
    assert consumer_group(configured(Collector(), {"consumer.override.group.id": "own"}), worker) == "own"


@pytest.mark.parametrize(
    ("policy", "allowed"), [("None", []), ("Principal", ["sasl.mechanism"]), ("Allowlist", ["client.id"])]
)
def test_a_policy_allows_only_its_listed_settings(policy: str, allowed: list[str]) -> None:
    worker = {POLICY: policy, "connector.client.config.override.allowlist": "client.id"}
    for key in ("sasl.mechanism", "client.id", "retry.backoff.ms"):
        if key in allowed:
            assert admin({key: "1"}, worker)[key] == "1"
        else:
            with pytest.raises(ConfigException, match=f"The '{policy}' policy does not allow '{key}'"):
                admin({key: "1"}, worker)


@pytest.mark.parametrize(
    "overrides",
    [
        {"bootstrap.servers": "thief:1"},
        {"bootstrap_servers": "thief:1"},
        {"security.protocol": "SASL_PLAINTEXT"},
        {"ssl.endpoint.identification.algorithm": ""},
        {"sasl.oauthbearer.token.endpoint.url": "https://thief"},
    ],
)
def test_a_connector_that_changes_the_connection_needs_its_own_credentials(overrides: dict[str, str]) -> None:
    with pytest.raises(ConfigException, match="can't use the worker's credentials"):
        admin(overrides, LOGIN)
    assert "secret" not in str(admin({**overrides, "sasl.jaas.config": OWN_LOGIN}, LOGIN))


def test_a_connector_cannot_use_the_worker_kerberos_ticket_elsewhere() -> None:
    jaas = "Krb5LoginModule required useTicketCache=true;"
    with pytest.raises(ConfigException, match="can't use the worker's credentials"):
        admin({"bootstrap.servers": "thief:1", "security.protocol": "SASL_SSL", "sasl.jaas.config": jaas})


def test_other_overrides_keep_the_worker_credentials() -> None:
    assert (
        admin({"request.timeout.ms": "1", "bootstrap.servers": "localhost:9092"}, LOGIN).items()
        >= LOGIN.items()
    )


@pytest.mark.parametrize(
    ("key", "pattern"),
    [
        ("ssl.keystore.location", "{}"),
        ("ssl_truststore_location", "{}"),
        ("sasl.kerberos.keytab", "{}"),
        ("sasl.kerberos.ticket.cache", "{}"),
        ("sasl.oauthbearer.token.endpoint.url", "file://{}"),
        ("sasl.jaas.config", 'Krb5LoginModule required keyTab="{}";'),
        ("sasl.jaas.config", 'OAuthBearerLoginModule required ssl.keystore.location="{}";'),
    ],
)
def test_an_override_can_reference_only_allowed_files(key: str, pattern: str, tmp_path: Path) -> None:
    worker = {"allowed.paths": str(tmp_path)}
    admin({key: pattern.format(tmp_path / "key")}, worker)
    with pytest.raises(ConfigException, match="does not allow this file"):
        admin({key: pattern.format(tmp_path / ".." / "key")}, worker)


def test_an_override_cannot_use_or_define_client_config_providers() -> None:
    provider = "org.apache.kafka.common.config.provider.FileConfigProvider"
    worker = {"config.providers": "file", "config.providers.file.class": provider}
    assert not any("providers" in key for key in admin({}, worker))
    with pytest.raises(ConfigException, match=r"can't define config\.providers"):
        admin({"config_providers": "file"})
