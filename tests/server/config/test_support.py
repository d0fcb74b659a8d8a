"""Each Kafka setting is listed in exactly one table: supported, unsupported or ignored."""

from collections import Counter
from itertools import chain

import pytest

from ottla.config.config_exception import ConfigException
from ottla.server.config import support
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.server.config.definitions import BROKER, CLIENT_METRICS, DYNAMIC_BROKER, GROUP, KAFKA_SERIES, TOPIC
from ottla.server.config.support import Reasons
from ottla.server.config.support_checks import check_supported, ignored_keys

NOTHING: Reasons = {}
KINDS = {
    "broker": (BROKER, support.BROKER_SUPPORTED, support.BROKER_UNSUPPORTED, support.BROKER_IGNORED),
    "topic": (TOPIC, support.TOPIC_SUPPORTED, NOTHING, NOTHING),
    "group": (GROUP, support.GROUP_SUPPORTED, NOTHING, support.GROUP_IGNORED),
    "client metrics": (CLIENT_METRICS, (), NOTHING, support.CLIENT_METRICS_IGNORED),
}


@pytest.mark.parametrize("kind", KINDS)
def test_every_setting_is_in_exactly_one_table(kind: str) -> None:
    definitions, supported, unsupported, ignored = KINDS[kind]
    placed = Counter(chain(supported, *unsupported.values(), *ignored.values()))
    assert placed == Counter(definitions.names())


def test_every_dynamic_only_setting_is_in_a_table() -> None:
    only_altered = {name for name in DYNAMIC_BROKER.names() if name not in BROKER}
    assert only_altered == set(support.DYNAMIC_SUPPORTED)


def test_a_setting_for_an_unsupported_feature_is_rejected_with_a_reason() -> None:
    with pytest.raises(
        ConfigException, match=r"^transaction\.two\.phase\.commit\.enable can't be set: two-phase commit"
    ):
        check_supported({"transaction.two.phase.commit.enable": "true"})


def test_the_default_of_an_unsupported_feature_is_accepted() -> None:
    check_supported({"ssl.protocol": "TLSv1.3", "sasl.kerberos.kinit.cmd": "/usr/bin/kinit"})


def test_some_settings_cannot_be_set_per_listener() -> None:
    with pytest.raises(ConfigException, match=r"max\.connections can't be overridden per listener yet"):
        check_supported({"listener.name.internal.max.connections": "5"})


def test_tls_and_sasl_settings_can_be_set_per_listener() -> None:
    check_supported({"listener.name.internal.ssl.keystore.location": "/x"})


@pytest.mark.parametrize("prefix", ["listener.name.x.", "listener.name.x.plain.", "scram-sha-256."])
@pytest.mark.parametrize("key", [key.name for key in BROKER if key.type == "CLASS" and "sasl." in key.name])
def test_a_java_authentication_class_is_rejected_under_any_prefix(prefix: str, key: str) -> None:
    with pytest.raises(ConfigException, match=f"^{prefix}{key} can't be set: Java classes can't be loaded"):
        check_supported({prefix + key: "com.acme.Ldap"})


@pytest.mark.parametrize(
    ("mechanism", "handler"),
    [
        ("plain", "internals.PlainServerCallbackHandler"),
        ("oauthbearer", "OAuthBearerValidatorCallbackHandler"),
    ],
)
def test_a_built_in_kafka_handler_is_accepted_only_for_its_own_mechanism(
    mechanism: str, handler: str
) -> None:
    name = f"org.apache.kafka.common.security.{mechanism}.{handler}"
    check_supported({f"listener.name.x.{mechanism}.sasl.server.callback.handler.class": name})
    with pytest.raises(ConfigException):
        check_supported({"listener.name.x.gssapi.sasl.server.callback.handler.class": name})


def test_ignored_settings_are_returned_with_a_reason() -> None:
    given = {"num.io.threads": "8", "num.network.threads": "3", "num.partitions": "1", "made.up": "x"}
    assert list(ignored_keys(given)) == [
        (["num.io.threads", "num.network.threads"], "Ottla uses one event loop instead of thread pools"),
        (["made.up"], f"Kafka {KAFKA_SERIES} has no such configuration"),
    ]


def test_super_users_are_reported_as_ignored_if_there_is_no_authorizer() -> None:
    given = {"super.users": "User:admin"}
    assert list(ignored_keys(given)) == [
        (["super.users"], "authorizer.class.name is not set, so all clients have full access")
    ]
    assert not list(ignored_keys(given | {"authorizer.class.name": STANDARD_AUTHORIZER}))


def test_a_misspelled_setting_produces_a_suggestion() -> None:
    assert list(ignored_keys({"log.retenton.hours": "1"})) == [
        (
            ["log.retenton.hours"],
            f"Kafka {KAFKA_SERIES} has no such configuration (did you mean log.retention.hours?)",
        )
    ]
