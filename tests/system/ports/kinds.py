"""Every kind of listening port."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from tests.system.ports.deployment import Deployment, Endpoint
from tests.system.ports.protocols import KAFKA, MLLP, PROBE, Protocol, http

DEVICES = 500


class Kind(NamedTuple):
    module: str
    """The file that opens the port."""
    start: Callable[[Deployment, bool], Endpoint]
    protocol: Protocol
    supports_tls: bool = True
    clients_max: int = DEVICES
    """How many clients may connect at once."""


def _node(listener: str) -> Kind:
    start = partial(Deployment.node, listener=listener)
    return Kind("server/network/acceptor.py", start, KAFKA, clients_max=400)  # its limit for TLS handshakes


KINDS = {
    "broker": _node("BROKER"),
    "sasl": _node("LOGIN"),
    "controller": _node("CONTROLLER"),
    "metrics": Kind(
        "server/node/metrics_listener.py",
        partial(Deployment.node, listener="METRICS"),
        PROBE,
        supports_tls=False,
        clients_max=16,
    ),
    "consumer": Kind(
        "client/diagnostics/status_port.py",
        partial(Deployment.application, kind="consumer"),
        PROBE,
        supports_tls=False,
        clients_max=16,
    ),
    "standby": Kind("cli/recovery/standby.py", Deployment.standby, PROBE, supports_tls=False),
    "streams": Kind("streams/queries/server.py", partial(Deployment.application, kind="streams"), PROBE),
    "console": Kind(
        "console/service.py",
        partial(Deployment.service, command="console"),
        http("POST /preferences", b"theme=dark&padding=", status=303, bytes_max=2**16),
    ),
    "registry": Kind(
        "registry/service.py",
        partial(Deployment.service, command="registry"),
        http("POST /subjects/beds/versions", rb'{"schema": "\"int\""}', bytes_max=2**21),
    ),
    "connect": Kind(
        "connect/rest/server.py",
        partial(Deployment.worker, key="listeners"),
        http("POST /connectors/absent/restart", status=404, bytes_max=2**20),
    ),
    "connect_admin": Kind(
        "connect/rest/server.py",
        partial(Deployment.worker, key="admin.listeners"),
        http("PUT /admin/loggers/ottla", b'{"level": "INFO"}', bytes_max=2**20),
    ),
    "webhook": Kind(
        "connect/connectors/http/listener.py",
        partial(Deployment.connector, name="WebhookSource"),
        http("POST /", bytes_max=2**20),
    ),
    "fhir": Kind(
        "connect/connectors/http/listener.py",
        partial(Deployment.connector, name="FhirWebhookSource"),
        http("PUT /Patient/1", b'{"resourceType": "Patient"}', bytes_max=2**23),
    ),
    "mllp": Kind(
        "connect/connectors/hl7/source.py",
        partial(Deployment.connector, name="MllpSource"),
        MLLP,
        clients_max=100,
    ),
    "mllp_for_devices": Kind(
        "connect/connectors/hl7/source.py",
        partial(Deployment.connector, name="MllpSource", max_connections=DEVICES, message_max_bytes=2**14),
        MLLP._replace(padding_max=16_000),
    ),
}
OTHER_MODULES = {
    "server/network/tls_listener.py": "the listeners of a node, with TLS",
    "web/listeners.py": "binds for the services",
    "web/server.py": "listens for the services",
    "connect/worker.py": "starts Connect's REST interface",
    "cli/local_node/on_demand.py": "passes its sockets to the console and the registry",
    "server/node/first_start/quorum_founder.py": "closes its socket at once",
    "host/health_socket.py": "a Unix socket, which reads nothing",
    "backup/restoring/stage.py": "reads a few bytes with a timeout, and only before a restore",
}
"""Files that listen but are no kind of their own, with the reason."""
