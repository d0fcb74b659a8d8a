"""Our recommended production settings (`deploy/docker/secure-cluster/`), for Ottla and Apache Kafka."""

from collections.abc import Mapping
from typing import Any, Final

from ottla.client import Admin
from ottla.config.properties_file import parse_properties
from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from tests.support.certificates import Certificates
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.paths import ROOT

_PROPERTIES = ROOT / "deploy/docker/secure-cluster/node.properties"
_ONLY_IN_CONTAINERS = ("log.dirs", "ottla.audit.log.file", "ottla.metrics.listener")
_JAAS = "scram-sha-512.sasl.jaas.config"
_USER = "hospital"
_PASSWORD = "secret"
_MECHANISM: Final = "SCRAM-SHA-512"
_ALLOWED = (
    (ResourceType.TOPIC, Operation.READ),
    (ResourceType.TOPIC, Operation.WRITE),
    (ResourceType.GROUP, Operation.READ),
    (ResourceType.TRANSACTIONAL_ID, Operation.WRITE),
)


def configure(node: OttlaNode, certificates: Certificates, settings: Mapping[str, str]) -> None:
    """Add the settings for production, and then `settings`, to the properties of a node."""
    assert node.properties is not None, "every node of a cluster has a properties file"
    with node.properties.open("a") as file:
        file.writelines(
            f"{key}={value}\n" for key, value in {**_node_settings(certificates), **settings}.items()
        )


def broker_listeners(node: OttlaNode, host: str = "127.0.0.1") -> str:
    """Return a listener for applications at the node's first port, and one for super users at its second."""
    return f"CLIENTS://{host}:{node.port},CLUSTER://{host}:{node.controller_port}"


def administrator(bootstrap: str, certificates: Certificates) -> dict[str, Any]:
    """Return the arguments of Ottla's client for a super user."""
    return {
        "bootstrap_servers": bootstrap,
        "security_protocol": "SSL",
        "ssl_truststore_location": str(certificates.authority),
        "ssl_keystore_location": str(certificates.server),
    }


def application(bootstrap: str, certificates: Certificates) -> dict[str, Any]:
    """Return the arguments of Ottla's client for the user of `create_user`."""
    return {
        "bootstrap_servers": bootstrap,
        "security_protocol": "SASL_SSL",
        "ssl_truststore_location": str(certificates.authority),
        "sasl_mechanism": _MECHANISM,
        "sasl_username": _USER,
        "sasl_password": _PASSWORD,
    }


def for_librdkafka(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Convert the result of `application` to the settings of librdkafka."""
    settings = {name.replace("_", "."): value for name, value in arguments.items()}
    settings["ssl.ca.location"] = settings.pop("ssl.truststore.location")
    return settings


async def create_user(admin: Admin) -> None:
    """Create a user with a password, whose ACLs allow it to read and write all topics."""
    acls = [
        Acl(kind, "*", PatternType.LITERAL, f"User:{_USER}", "*", operation, PermissionType.ALLOW)
        for kind, operation in _ALLOWED
    ]
    await admin.set_password(_USER, _PASSWORD, mechanism=_MECHANISM)
    await admin.create_acls(acls)


def _node_settings(certificates: Certificates) -> dict[str, str]:
    """Return the settings for production, with these certificates."""
    advised = parse_properties(_PROPERTIES.read_bytes())
    return {key: value for key, value in advised.items() if key not in _ONLY_IN_CONTAINERS} | {
        "log.flush.interval.messages": "1",  # Apache Kafka has another default
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(certificates.server),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(certificates.authority),
        "super.users": "User:CN=server",
        f"listener.name.clients.{_JAAS}": advised[_JAAS],  # Apache Kafka needs the prefix
    }
