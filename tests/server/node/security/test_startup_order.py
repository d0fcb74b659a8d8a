"""Tests that a broker loads listener security after the dynamic configuration and before it is unfenced."""

import asyncio
import time
from contextlib import chdir
from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.net.channel import Channel
from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.wire.messages.incremental_alter_configs_request import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from ottla.server.node.configuration.node_config import node_config
from ottla.server.node.security.certificate_files import create_certificate
from ottla.sim.cluster.members import CLIENT_PORT, create_cluster
from ottla.sim.world import SimWorld
from tests.server.requests.node_in_process import new_node
from tests.support.identity_provider import AUDIENCE, ISSUER
from tests.support.nodes.start_command import properties, refused
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async

NOW_MS = int(time.time() * 1_000)
MECHANISMS = "sasl.enabled.mechanisms"
KEY_STORE = "ssl.keystore.location"
TRUST_STORE = "ssl.truststore.location"
KEYS_URL = "sasl.oauthbearer.jwks.endpoint.url"
KEYS_FILE = "file:///missing/keys.json"
PROVIDER = "https://127.0.0.1:1/keys"
OAUTH = {
    MECHANISMS: "OAUTHBEARER",
    KEYS_URL: PROVIDER,
    "sasl.oauthbearer.expected.issuer": ISSUER,
    "sasl.oauthbearer.expected.audience": AUDIENCE,
}
PROVIDER_TLS = (
    'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required {}="missing.pem";'
)
KEYTAB = (
    'com.sun.security.auth.module.Krb5LoginModule required keyTab="missing.keytab" principal="kafka/a@B";'
)


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        pytest.param({KEY_STORE: "missing.pem"}, "missing.pem", id="key store"),
        pytest.param({KEY_STORE: "damaged.pem"}, "damaged.pem", id="intact key store"),
        pytest.param({KEY_STORE: "authority.pem"}, "authority.pem", id="private key"),
        pytest.param({KEY_STORE: "secret"}, "secret", id="certificate in a Secret"),
        pytest.param({TRUST_STORE: "missing.pem"}, "missing.pem", id="trust store"),
        pytest.param({TRUST_STORE: "damaged.pem"}, "damaged.pem", id="intact trust store"),
        pytest.param({MECHANISMS: "PLAIN"}, "(?i)jaas", id="login module"),
        pytest.param(OAUTH | {KEYS_URL: KEYS_FILE}, "keys.json", id="signing keys"),
        pytest.param(OAUTH, "Can't fetch the identity provider's keys", id="identity provider"),
        pytest.param(
            OAUTH | {"oauthbearer.sasl.jaas.config": PROVIDER_TLS.format(TRUST_STORE)},
            "missing.pem",
            id="trust store for the provider",
        ),
        pytest.param(
            OAUTH | {"oauthbearer.sasl.jaas.config": PROVIDER_TLS.format(KEY_STORE)},
            "missing.pem",
            id="key store for the provider",
        ),
        pytest.param(
            {MECHANISMS: "GSSAPI", "gssapi.sasl.jaas.config": KEYTAB},
            "missing.keytab|requires the gssapi Python package",
            id="keytab or Kerberos library",
        ),
    ],
)
def test_a_broker_with_incomplete_listener_security_is_never_unfenced(
    settings: dict[str, str], reason: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(
        "KAFKA_OPTS", f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={KEYS_FILE},{PROVIDER}"
    )
    key_store = create_certificate(str(tmp_path), "broker", ["broker-1"], NOW_MS)
    (tmp_path / "damaged.pem").write_text("damaged")
    (tmp_path / "secret").mkdir()
    (tmp_path / "secret/tls.key").write_text(Path(key_store).read_text())
    working = {KEY_STORE: key_store, TRUST_STORE: "authority.pem", MECHANISMS: "SCRAM-SHA-512"}
    with chdir(tmp_path):
        assert_exits_while_fenced(working | settings, reason)


def assert_exits_while_fenced(settings: dict[str, str], reason: str) -> None:
    """Start a broker whose second listener has these settings, and watch it from the controller."""
    world = SimWorld(1)
    controller, broker = create_cluster(world, 1, 1, {}).machines
    broker.config = node_config(
        {
            **broker.config.values.given,
            "listeners": f"PLAINTEXT://{broker.host}:{CLIENT_PORT},CLIENTS://{broker.host}:9094",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENTS:SASL_SSL",
            **{f"listener.name.clients.{key}": value for key, value in settings.items()},
        }
    )
    was_active: list[bool] = []

    async def live() -> None:
        replica = (await controller.start()).replica
        assert replica is not None
        replica.metadata.subscribe(
            lambda image, _: was_active.append(image.brokers.is_active(broker.config.node_id))
        )
        with pytest.raises(ConfigException, match=reason):
            await broker.start()
        broker.kill()
        await asyncio.sleep(1)
        await controller.stop()

    world.run(live())
    assert set(was_active) == {False}


@pytest.mark.integration
def test_a_node_with_a_missing_jaas_file_exits_before_writing_metadata(tmp_path: Path) -> None:
    error = refused(
        [str(properties(tmp_path))], tmp_path, KAFKA_OPTS="-Djava.security.auth.login.config=missing.conf"
    )
    assert "Can't read the JAAS file missing.conf" in error
    assert not list(tmp_path.glob("**/*.log"))


def test_a_broker_restarts_with_a_rotated_keystore_even_if_the_static_path_is_stale(tmp_path: Path) -> None:
    key = f"listener.name.ssl.{KEY_STORE}"
    old = create_certificate(str(tmp_path / "old"), "broker", ["localhost"], NOW_MS)
    new = create_certificate(str(tmp_path / "new"), "broker", ["localhost"], NOW_MS)
    ports = dict(zip(("PLAINTEXT", "SSL", "CONTROLLER"), free_ports(3), strict=True))
    settings = {
        "node.id": "1",
        "process.roles": "broker,controller",
        "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items()),
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{ports['CONTROLLER']}",
        "log.dirs": str(tmp_path / "data"),
        key: old,
    }
    rotation = AlterConfigsResource(
        resource_type=ConfigResourceType.BROKER,
        resource_name="1",
        configs=[AlterableConfig(name=key, value=new)],
    )

    async def rotate() -> None:
        node = new_node(settings)
        try:
            await node.start()
            channel = Channel("127.0.0.1", ports["PLAINTEXT"], "operator")
            await channel.open()
            await channel.request(IncrementalAlterConfigsRequest(resources=[rotation]))
            channel.close()
            await wait_until_async(lambda: node.configs.values.given[key], equals=new)
        finally:
            await node.stop()

    async def restart() -> None:
        node = new_node(settings)
        try:
            await node.start()
            assert node.tls_contexts["SSL"].expiries()
        finally:
            await node.stop()

    asyncio.run(rotate())
    Path(old).unlink()
    asyncio.run(restart())
