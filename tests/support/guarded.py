"""A broker that requires a login and checks permissions. `root` may do everything, and `ana` nothing yet."""

from collections.abc import Iterator
from contextlib import contextmanager

from ottla.testing import Kafka, broker
from tests.support.oracle.ports import free_ports

_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"


@contextmanager
def guarded_broker() -> Iterator[tuple[Kafka, dict[str, str]]]:
    """Yield the broker's listener for super users, and the keys of a console for its listener with logins."""
    plain, controller, sasl = free_ports(3)
    listeners = f"PLAINTEXT://127.0.0.1:{plain},CONTROLLER://127.0.0.1:{controller},SASL_PLAINTEXT://127.0.0.1:{sasl}"
    config = {
        "listeners": listeners,
        "advertised_listeners": listeners,
        "controller_quorum_bootstrap_servers": f"127.0.0.1:{controller}",
        "listener_security_protocol_map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
        "sasl_enabled_mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{_MODULE} required user_ana="secret" user_root="secret";',
        "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super_users": "User:ANONYMOUS;User:root",
    }
    with broker(**config) as kafka:
        keys = {
            "kafka.bootstrap.servers": f"127.0.0.1:{sasl}",
            "kafka.security.protocol": "SASL_PLAINTEXT",
            "kafka.sasl.mechanism": "PLAIN",
            "kafka.sasl.jaas.config": f'{_MODULE} required username="root" password="secret";',
        }
        yield Kafka("127.0.0.1", plain, kafka._loop), keys
