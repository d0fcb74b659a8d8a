"""Three nodes, a hostile client, and what the other clients notice.

All three nodes are controllers. The first one is also the broker.
"""

import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, redirect_stdout, suppress
from io import StringIO
from pathlib import Path
from typing import NamedTuple

from ottla.cli.kafka.storage import main as storage
from ottla.protocol.acls import PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.server.node.quick_start import ALONE
from tests.support.oracle.apache_kafka import CLUSTER_ID
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.system.differential.recorder import Connection, ConnectionClosed, Recorder
from tests.system.fuzz.extremes import Extreme
from tests.system.fuzz.listeners import (
    BEFORE_LOGIN,
    BROKER,
    CONTROLLER,
    choose_ports,
    listener_environment,
    listener_settings,
    log_in,
)
from tests.system.fuzz.probed_node import ProbedNode, longest_wait_ms
from tests.system.fuzz.resources import TOPICS, Resources
from tests.system.fuzz.watched_node import FAULT

GROWTH_MIB_MAX = 256
_LOG_BYTES_PER_MINUTE_MAX = 1_000_000
_RESPONSE_S = 2.0
"""After this time, the client disconnects. The request may be waiting, for example for other members."""


class Client(NamedTuple):
    """A kind of hostile client, and the harm that it may do."""

    name: str
    listener: str
    user: str | None
    wait_ms_max: int | None
    """None for an administrator, who must only leave the nodes running."""
    elements: tuple[int, ...]
    """Sizes of requests just below the limits for this client."""


WITHOUT_LOGIN = Client("without-login", BEFORE_LOGIN, None, 100, (950,))
WITHOUT_PERMISSIONS = Client("without-permissions", BEFORE_LOGIN, "eve", 100, (950, 20_900))
READER_AND_WRITER = Client("reader-and-writer", BEFORE_LOGIN, "bob", 500, (950, 9_900, 29_900))
ADMINISTRATOR = Client("administrator", BROKER, None, None, (950, 199_000))
CLIENTS = (WITHOUT_LOGIN, WITHOUT_PERMISSIONS, READER_AND_WRITER, ADMINISTRATOR)


class Siege:
    """Sends requests to the broker, and watches all nodes."""

    def __init__(self, nodes: Sequence[ProbedNode], resources: Resources) -> None:
        self.nodes, self.broker, self.resources = nodes, nodes[0], resources
        self._started_s, self._log_bytes = time.monotonic(), 0
        self._before_mib = [node.memory_mib() for node in nodes]
        for node in nodes:
            node.new_output()

    def connect(self, client: Client) -> Connection:
        connection = Connection(self.broker.ports[client.listener])
        if client.user is not None:
            log_in(connection, client.user)
        return connection

    def attack(self, client: Client, extreme: Extreme, timeout_s: float = _RESPONSE_S) -> list[str]:
        """Send the requests and read the responses. Return the harm that they did."""
        with closing(self.connect(client)) as connection:
            connection.set_timeout(timeout_s)
            sender = threading.Thread(target=_send, args=(connection, extreme.frames))
            sender.start()
            ends_s = time.monotonic() + timeout_s
            with suppress(ConnectionClosed, OSError):
                for _ in range(extreme.requests):
                    if time.monotonic() < ends_s:
                        connection.receive_frame()
            sender.join()
        return self.harm(client)

    def harm(self, client: Client) -> list[str]:
        """Return what has happened to the nodes since the last call, and that this client must not cause."""
        with suppress(ConnectionClosed, OSError), closing(Connection(self.broker.port)) as bystander:
            bystander.set_timeout(120)
            bystander.send("api_versions", 0, ApiVersionsRequest())
            bystander.receive_frame()
        found = []
        for node, before_mib in zip(self.nodes, self._before_mib, strict=True):
            output = node.new_output()
            if node.process is None or node.process.poll() is not None:
                return [f"A node has halted: {output[-2_000:]}"]
            if fault := FAULT.search(output):
                found.append(output[fault.start() :][:3_000])
            if client.wait_ms_max is not None:
                self._log_bytes += len(output) if client.user in (None, WITHOUT_PERMISSIONS.user) else 0
                if (waited_ms := longest_wait_ms(output)) > client.wait_ms_max:
                    found.append(f"Other clients waited for {waited_ms} ms.")
                if (growth_mib := node.memory_mib("VmHWM") - before_mib) > GROWTH_MIB_MAX:
                    found.append(f"A node grew by {growth_mib:.0f} MiB.")
        minutes = 1 + (time.monotonic() - self._started_s) // 60
        if self._log_bytes > minutes * _LOG_BYTES_PER_MINUTE_MAX:
            found.append(f"The logs grew by {self._log_bytes} bytes within {minutes:.0f} minutes.")
            self._started_s, self._log_bytes = time.monotonic(), 0
        return found


def _send(connection: Connection, frames: bytes) -> None:
    with suppress(OSError):  # the node may disconnect the client, or stop reading
        connection.send_raw(frames)


@contextmanager
def besieged(directory: Path) -> Iterator[Siege]:
    """Start the nodes, and kill them at the end. The user `bob` may read and write."""
    with ExitStack() as stack:
        nodes = _formatted_nodes(directory)
        for node in nodes:
            stack.callback(node.kill)
            node.launch()
        for node in nodes:
            node.wait_until_started(120)
        resources = stack.enter_context(closing(Resources(nodes[0])))
        _allow_reading_and_writing(nodes[0])
        yield Siege(nodes, resources)


def _formatted_nodes(directory: Path) -> list[ProbedNode]:
    ports = choose_ports()
    voters = dict(enumerate([ports[CONTROLLER], *free_ports(2)], start=1))
    nodes = []
    for number, port in voters.items():
        node = ProbedNode(directory / f"node-{number}", port=ports[BROKER])
        node.ports, node.environment = ports, {"PYTHONPATH": f"{ROOT / 'src'}:{ROOT}"}
        settings = {
            "node.id": str(number),
            "process.roles": "controller",
            "listeners": f"CONTROLLER://127.0.0.1:{port}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(f"{each}@127.0.0.1:{at}" for each, at in voters.items()),
            "log.dirs": str(node.directory / "data"),
            "authorizer.class.name": STANDARD_AUTHORIZER,
            "super.users": "User:ANONYMOUS",
            "log.retention.ms": "-1",
            "broker.session.timeout.ms": "3000",
            "broker.heartbeat.interval.ms": "500",
        }
        if number == 1:
            node.environment |= listener_environment(node.directory)
            settings |= {
                **ALONE,
                **listener_settings(ports, node.directory),
                "process.roles": "broker,controller",
            }
            settings |= {"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3"}
            del settings["controller.quorum.bootstrap.servers"]
        node.properties = node.directory / "server.properties"
        node.properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        with redirect_stdout(StringIO()) as output:
            assert not storage.run(["format", "-t", CLUSTER_ID, "-c", str(node.properties)]), (
                output.getvalue()
            )
        nodes.append(node)
    return nodes


def _allow_reading_and_writing(broker: ProbedNode) -> None:
    resources = [(ResourceType.TOPIC, name) for name in TOPICS]
    resources += [(ResourceType.GROUP, "*"), (ResourceType.TRANSACTIONAL_ID, "*")]
    creations = [
        AclCreation(
            resource_type=type_,
            resource_name=name,
            resource_pattern_type=PatternType.LITERAL,
            principal="User:bob",
            host="*",
            operation=operation,
            permission_type=PermissionType.ALLOW,
        )
        for type_, name in resources
        for operation in (Operation.READ, Operation.WRITE, Operation.DESCRIBE_CONFIGS)
    ]
    with closing(Recorder(broker.port)) as recorder:
        response = recorder.send("create_acls", 3, CreateAclsRequest(creations=creations))
        assert not any(each.error_code for each in response.results), response
        recorder.create("after-the-acls")
