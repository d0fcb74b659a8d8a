"""A cluster of three combined broker and controller nodes.

The first node leads the partitions that fuzzed requests name, and is the coordinator of all groups and
transactions. The other two replicate them. One of those two is the active controller, so that forwarded
requests reach a second node.
"""

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, redirect_stdout
from io import StringIO
from pathlib import Path
from typing import Final

from ottla.cli.kafka.storage import main as storage
from ottla.protocol.acls import PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.server.node.first_start.quick_start import ALONE
from tests.support.odd_certificates import Holder, common_name
from tests.support.oracle.apache_kafka import CLUSTER_ID
from tests.support.paths import ROOT
from tests.system.differential.recorder import Recorder
from tests.system.fuzz.hostile_clients import AUTHORITY, READER_AND_WRITER
from tests.system.fuzz.listeners import (
    BROKER,
    BYSTANDER,
    CONTROLLER,
    choose_ports_of_nodes,
    listener_environment,
    listener_settings,
)
from tests.system.fuzz.observed_node import RESOURCE_SETTINGS, ObservedNode
from tests.system.fuzz.resources import BYSTANDER_TOPIC, TOPICS, create_topic

NODE_IDS: Final = (1, 2, 3)
WIDE_TOPICS: Final = [f"wide-{number}" for number in range(4)]
"""Topics that a test may create, and that the reader and writer may use."""
_START_S: Final = 120
_INTERNAL_TOPICS: Final = {
    "__consumer_offsets": "compact",
    "__transaction_state": "compact",
    "__share_group_state": "delete",
}


class _NodeWithBugs(ObservedNode):
    """A node in which requests can trigger `planted_cluster_bugs`."""

    def command(self) -> list[str]:
        python, _, _, *rest = super().command()
        return [python, "-m", "tests.system.fuzz.planted_cluster_bugs", *rest]


@contextmanager
def three_nodes(directory: Path, *, has_bugs: bool = False) -> Iterator[list[ObservedNode]]:
    """Start the nodes, and kill them at the end."""
    ports = dict(zip(NODE_IDS, choose_ports_of_nodes(len(NODE_IDS)), strict=True))
    node_class = _NodeWithBugs if has_bugs else ObservedNode
    nodes = [node_class(directory / f"node-{each}", port=ports[each][BROKER]) for each in NODE_IDS]
    for node_id, node in zip(NODE_IDS, nodes, strict=True):
        _format(node, node_id, ports)
    with ExitStack() as stack:
        for together in (nodes[1:], nodes[:1]):  # the first node starts after the election
            for node in together:
                stack.callback(node.kill)
                node.launch()
            for node in together:
                node.wait_until_started(_START_S)
        with closing(Recorder(nodes[0].port)) as recorder:
            _allow_reading_and_writing(recorder)
            _create_topics(recorder)
        yield nodes


def _format(node: ObservedNode, node_id: int, ports: Mapping[int, Mapping[str, int]]) -> None:
    node.ports = ports[node_id]
    node.environment = {"PYTHONPATH": f"{ROOT / 'src'}:{ROOT}", **listener_environment(node.directory)}
    settings = {
        **ALONE,
        **RESOURCE_SETTINGS,
        **listener_settings(node.ports, node.directory),
        "node.id": str(node_id),
        "process.roles": "broker,controller",
        "controller.quorum.voters": ",".join(f"{each}@127.0.0.1:{ports[each][CONTROLLER]}" for each in ports),
        "log.dirs": str(node.directory / "data"),
        "super.users": f"User:ANONYMOUS;User:{BYSTANDER}",
        "listener.name.tls.ssl.client.auth": "required",
        "share.coordinator.state.topic.num.partitions": "3",
        "broker.heartbeat.interval.ms": "500",
        "broker.session.timeout.ms": "120000",  # leaders must not move on a busy machine
    }
    del settings["controller.quorum.bootstrap.servers"]
    own = Holder(common_name(b"node"), AUTHORITY)
    Path(settings["listener.name.tls.ssl.keystore.location"]).write_text(own.key_pem + own.certificate)
    Path(settings["listener.name.tls.ssl.truststore.location"]).write_text(AUTHORITY.certificate)
    node.properties = node.directory / "server.properties"
    node.properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    with redirect_stdout(StringIO()) as output:
        exit_code = storage.run(["format", "-t", CLUSTER_ID, "-c", str(node.properties)])
    assert not exit_code, output.getvalue()


def _create_topics(recorder: Recorder) -> None:
    """Create the internal topics, and a topic of which each node leads one partition."""
    for name, policy in _INTERNAL_TOPICS.items():
        create_topic(recorder, name, [NODE_IDS] * 3, {"cleanup.policy": policy})
    create_topic(recorder, BYSTANDER_TOPIC, [NODE_IDS[at:] + NODE_IDS[:at] for at in range(len(NODE_IDS))])


def _allow_reading_and_writing(recorder: Recorder) -> None:
    resources = [(ResourceType.TOPIC, name) for name in (*TOPICS, *WIDE_TOPICS)]
    resources += [(ResourceType.GROUP, "*"), (ResourceType.TRANSACTIONAL_ID, "*")]
    creations = [
        AclCreation(
            resource_type=type_,
            resource_name=name,
            resource_pattern_type=PatternType.LITERAL,
            principal=f"User:{READER_AND_WRITER.user}",
            host="*",
            operation=operation,
            permission_type=PermissionType.ALLOW,
        )
        for type_, name in resources
        for operation in (Operation.READ, Operation.WRITE, Operation.DESCRIBE_CONFIGS)
    ]
    response = recorder.send("create_acls", 3, CreateAclsRequest(creations=creations))
    assert not any(each.error_code for each in response.results), response
