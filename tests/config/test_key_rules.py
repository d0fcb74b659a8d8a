"""Each setting is either applied, ignored with a warning, or rejected."""

import asyncio

import pytest

from ottla.config.config_exception import ConfigException
from ottla.config.key_rules import KeyRules, classify_keys, ignored
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.worker import run_worker
from ottla.console.config import ConsoleConfig
from ottla.registry.config import RegistryConfig
from ottla.web.config import ServiceConfig


@pytest.mark.parametrize(
    ("service", "typo", "meant"),
    [
        (WorkerConfig, "producer.akcs", "producer.acks"),
        (WorkerConfig, "listeners.https.ssl.client.auht", "listeners.https.ssl.client.auth"),
        (DistributedConfig, "offset.storage.partition", "offset.storage.partitions"),
        (RegistryConfig, "REST_PASSWORD_FILE", "rest.password.file"),
        (RegistryConfig, "ssl.cliant.auth", "ssl.client.auth"),
        (ConsoleConfig, "kafka.securty.protocol", "kafka.security.protocol"),
        (ConsoleConfig, "shows.lab.results", "show.lab.results"),
    ],
)
def test_a_misspelled_setting_is_rejected_with_a_suggested_spelling(
    service: type[ServiceConfig], typo: str, meant: str
) -> None:
    with pytest.raises(ConfigException, match=f"Did you mean {meant}"):
        service.of({typo: "x"})


@pytest.mark.parametrize("typo", ["rest.pasword.file", "value.converter.schema.enable"])
def test_a_misspelled_setting_prevents_worker_startup(typo: str) -> None:
    config = WorkerConfig.from_properties({typo: "x", "offset.storage.file.filename": "offsets"})
    with pytest.raises(ConfigException, match="Did you mean"):
        asyncio.run(run_worker(config, [], asyncio.Event(), print))


def test_harmless_confluent_settings_are_listed_in_a_single_warning(caplog: pytest.LogCaptureFixture) -> None:
    keys = ["debug", "host.name", "kafkastore.init.timeout.ms", "kafkastore.ssl.protocol", "ssl.provider"]
    RegistryConfig.of(dict.fromkeys([*keys, "kafkastore.client.id"], "x"))
    assert caplog.messages == [f"The schema registry ignores these settings: {keys}"]


def test_the_console_rejects_unknown_settings_that_may_be_meant_to_hide_data() -> None:
    with pytest.raises(ConfigException, match="does not apply the key hide"):
        ConsoleConfig.of({"hide.patients": "name"})


def test_the_longest_matching_pattern_wins() -> None:
    rules: KeyRules = {"*": "Remove it.", **ignored(["tuning.*"]), "tuning.drop.*": "Use a filter."}
    assert classify_keys("Lab", {"tuning.size": "1", "tuning.drop.nulls": "true"}, rules) == (
        {"tuning.drop.nulls": "Lab does not apply the key tuning.drop.nulls. Use a filter."},
        ["tuning.size"],
    )
