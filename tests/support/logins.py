"""A broker with authentication and ACLs, for testing HTTP services."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from ottla.client.admin import Acl, AclFilter, Operation, PatternType, PermissionType, ResourceType
from ottla.client.blocking import Admin
from tests.support.certificates import Certificates, create_certificates
from tests.support.nodes.ottla_node import ottla_node
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

_PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


class WithLogins(NamedTuple):
    """The addresses of three listeners. `app`, `CN=server` and anonymous clients may do everything."""

    open: str
    sasl: str
    """For `app`, `ana`, `ben` and `eva`, whose password is `secret`."""
    tls: str
    certificates: Certificates

    def settings(self, user: str = "app") -> dict[str, Any]:
        """Return the arguments of a client that logs in with a password."""
        return {
            "bootstrap_servers": self.sasl,
            "security_protocol": "SASL_SSL",
            "ssl_truststore_location": str(self.certificates.authority),
            "sasl_mechanism": "PLAIN",
            "sasl_username": user,
            "sasl_password": "secret",
        }

    def command_line(self, user: str, directory: Path) -> list[str]:
        """Return the arguments of a command that logs in with a password."""
        path = directory / f"{user}.properties"
        path.write_text(
            "".join(f"{key.replace('_', '.')}={text}\n" for key, text in self.settings(user).items())
        )
        return [self.sasl, "--command-config", str(path)]

    def allow(self, user: str, operation: Operation, topic: str) -> None:
        acl = Acl(
            ResourceType.TOPIC,
            topic,
            PatternType.LITERAL,
            f"User:{user}",
            "*",
            operation,
            PermissionType.ALLOW,
        )
        with Admin(bootstrap_servers=self.open) as admin:
            admin.create_acls([acl])
            wait_until(lambda: acl in admin.describe_acls(AclFilter()))


@contextmanager
def broker_with_logins(directory: Path) -> Iterator[WithLogins]:
    files = create_certificates(directory)
    names = ("PLAINTEXT", "SASL_SSL", "SSL", "CONTROLLER")
    addresses = {name: f"127.0.0.1:{port}" for name, port in zip(names, free_ports(4), strict=True)}
    users = " ".join(f'user_{name}="secret"' for name in ("app", "ana", "ben", "eva"))
    settings = {
        "listeners": ",".join(f"{name}://{address}" for name, address in addresses.items()),
        "controller.quorum.bootstrap.servers": addresses["CONTROLLER"],
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT," + ",".join(f"{n}:{n}" for n in names[:3]),
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(files.server),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(files.authority),
        "listener.name.ssl.ssl.client.auth": "required",
        "offsets.topic.num.partitions": "1",
        "transaction.state.log.num.partitions": "1",
        "group.initial.rebalance.delay.ms": "0",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_ssl.plain.sasl.jaas.config": f"{_PLAIN} {users};",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:app;User:CN=server",
    }
    with ottla_node(directory / "node", overrides=[f"{key}={text}" for key, text in settings.items()]):
        yield WithLogins(addresses["PLAINTEXT"], addresses["SASL_SSL"], addresses["SSL"], files)
