"""A broker that requires authentication and checks ACLs. `root` may do anything, and `ana` starts with no
permissions."""

from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import ANY

from ottla.client import Admin
from ottla.testing import Kafka, broker
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async

_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"


@contextmanager
def guarded_broker(**settings: str) -> Iterator[tuple[Kafka, dict[str, str]]]:
    """Yield the broker's listener for super users, and the keys of a console for its listener with logins."""
    plain, controller, sasl = free_ports(3)
    listeners = f"PLAINTEXT://127.0.0.1:{plain},CONTROLLER://127.0.0.1:{controller},LOGIN://127.0.0.1:{sasl}"
    config = {
        "listeners": listeners,
        "advertised_listeners": listeners,
        "controller_quorum_bootstrap_servers": f"127.0.0.1:{controller}",
        "listener_security_protocol_map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
        "sasl_enabled_mechanisms": "SCRAM-SHA-512,SCRAM-SHA-256",
        "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super_users": "User:ANONYMOUS;User:root",
    }
    with broker(**config | settings) as kafka:
        kafka._loop.run(_add_users(f"127.0.0.1:{plain}"))
        keys = {
            "kafka.bootstrap.servers": f"127.0.0.1:{sasl}",
            "kafka.security.protocol": "SASL_PLAINTEXT",
            "kafka.sasl.mechanism": "SCRAM-SHA-512",
            "kafka.sasl.jaas.config": f'{_MODULE} required username="root" password="secret";',
        }
        yield Kafka("127.0.0.1", plain, kafka._loop), keys


async def _add_users(bootstrap: str) -> None:
    async with Admin(bootstrap_servers=bootstrap) as admin:
        for name in ("ana", "root"):
            await admin.set_password(name, "secret")
        await wait_until_async(admin.describe_users, "the users", equals={"ana": ANY, "root": ANY})
