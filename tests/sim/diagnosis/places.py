"""The locations and users from which an operator inspects a cluster."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.settings import ClientSettings
from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.sim.cluster.members import CLIENT_PORT

_SECURED_PORT = 9095
_MAPPED_PORT = 9096
_CONTROLLERS = (11, 12, 13)
_USERS = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="pw" user_nurse="pw";'


@dataclass(frozen=True)
class Place:
    """A host with a client."""

    host: str
    port: int
    bootstrap: tuple[int, ...] = (1, 2, 3)
    blocked: tuple[int, ...] = ()
    """The nodes that a firewall closes to this host."""
    login: Mapping[str, Any] = field(default_factory=dict)

    @property
    def reaches_all_brokers(self) -> bool:
        return self.port != _MAPPED_PORT and set(self.blocked) <= set(_CONTROLLERS)

    def connect(self) -> Cluster:
        addresses = [(f"node-{number}", self.port) for number in self.bootstrap]
        return Cluster(addresses, ClientSettings(default_api_timeout_ms=15_000, **self.login))


def _login(user: str) -> dict[str, str]:
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "PLAIN",
        "sasl_username": user,
        "sasl_password": "pw",
    }


NURSE_READS = Acl(
    resource_type=ResourceType.TOPIC,
    resource_name="triple",
    pattern_type=PatternType.LITERAL,
    principal="User:nurse",
    host="*",
    operation=Operation.READ,
    permission_type=PermissionType.ALLOW,
)
FEW_PERMISSIONS = Place("ward", _SECURED_PORT, blocked=_CONTROLLERS, login=_login("nurse"))
PLACES = (
    Place("inside", CLIENT_PORT),
    Place("outside", _SECURED_PORT, bootstrap=(3, 2, 1), blocked=_CONTROLLERS, login=_login("admin")),
    Place("behind-a-firewall", CLIENT_PORT, blocked=(2, *_CONTROLLERS)),
    Place("container", _MAPPED_PORT, bootstrap=(1,)),
    FEW_PERMISSIONS,
)


def with_listeners_for_all_places(properties: dict[str, str]) -> dict[str, str]:
    """Add ACLs, a listener with authentication, and one that advertises a port of a container's host."""
    added = {"authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS;User:admin"}
    if "broker" in properties["process.roles"]:
        number = int(properties["node.id"])
        listeners = f"{properties['listeners']},SECURED://node-{number}:{_SECURED_PORT}"
        protocols = properties["listener.security.protocol.map"]
        added |= {
            "listeners": f"{listeners},MAPPED://node-{number}:{_MAPPED_PORT}",
            "advertised.listeners": f"{listeners},MAPPED://127.0.0.1:{19090 + number}",
            "listener.security.protocol.map": f"{protocols},SECURED:SASL_PLAINTEXT,MAPPED:PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "plain.sasl.jaas.config": _USERS,
        }
    return properties | added
