"""Metadata of partitions whose replicas are on brokers that a client can't use.

The other brokers only register and send heartbeats.
"""

from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.broker_heartbeat_request import BrokerHeartbeatRequest
from ottla.protocol.wire.messages.broker_registration_request import (
    BrokerRegistrationRequest,
    Feature,
    Listener,
)
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.describe_topic_partitions_request import (
    DescribeTopicPartitionsRequest,
    TopicRequest,
)
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.unregister_broker_request import UnregisterBrokerRequest
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Recorder

_ALIVE, _WITHOUT_LISTENER, _FENCED, _UNREGISTERED = 2, 3, 4, 5
_REPLICAS = {
    "follower.alive": [1, _ALIVE],
    "follower.without.listener": [1, _WITHOUT_LISTENER],
    "follower.fenced": [1, _FENCED],
    "follower.unregistered": [1, _UNREGISTERED],
    "leader.without.listener": [_WITHOUT_LISTENER, 1],
    "leader.fenced": [_FENCED],
    "leader.unregistered": [_UNREGISTERED],
}


def missing_brokers(recorder: Recorder) -> None:
    controller = recorder.with_controller()
    epochs = {broker: _join(controller, broker) for broker in range(_ALIVE, _UNREGISTERED + 1)}
    topics = [
        CreatableTopic(
            name=name,
            num_partitions=-1,
            replication_factor=-1,
            assignments=[CreatableReplicaAssignment(broker_ids=replicas)],
        )
        for name, replicas in _REPLICAS.items()
    ]
    recorder.send("create_topics", 7, CreateTopicsRequest(topics=topics, timeout_ms=10_000))
    _heartbeat(controller, _FENCED, epochs[_FENCED], want_fence=True)
    controller.send("unregister_broker", 0, UnregisterBrokerRequest(broker_id=_UNREGISTERED))
    recorder.wait_for_topic("follower.alive")
    everything = MetadataRequest(topics=[])
    wait_until(
        lambda: [
            each.node_id
            for each in recorder.send("metadata", 12, everything).brokers
            if each.node_id > _ALIVE
        ],
        equals=[],
    )
    recorder.mask("controller_id", "topic_id")
    for name in _REPLICAS:
        for version in range(14):
            request = MetadataRequest(topics=[MetadataRequestTopic(name=name)])
            recorder.record(f"v{version} {name}", "metadata", version, request)
        described = DescribeTopicPartitionsRequest(topics=[TopicRequest(name=name)])
        recorder.record(f"described {name}", "describe_topic_partitions", 0, described)
    controller.close()


def _join(controller: Recorder, broker: int) -> int:
    """Register and unfence a broker. Return its epoch."""
    supported = controller.send(
        "api_versions", 4, ApiVersionsRequest(client_software_name="a", client_software_version="1")
    ).supported_features
    request = BrokerRegistrationRequest(
        broker_id=broker,
        cluster_id=controller.cluster_id,
        incarnation_id=bytes([broker]) * 16,
        listeners=[
            Listener(name="OTHER" if broker == _WITHOUT_LISTENER else "PLAINTEXT", host="127.0.0.1", port=7)
        ],
        features=[
            Feature(
                name=each.name, min_supported_version=each.min_version, max_supported_version=each.max_version
            )
            for each in supported
        ],
        log_dirs=[bytes([broker]) * 16],
    )
    response = controller.send("broker_registration", 4, request)
    assert not response.error_code, response
    _heartbeat(controller, broker, response.broker_epoch, want_fence=False)
    return int(response.broker_epoch)


def _heartbeat(controller: Recorder, broker: int, epoch: int, *, want_fence: bool) -> None:
    request = BrokerHeartbeatRequest(
        broker_id=broker, broker_epoch=epoch, current_metadata_offset=epoch, want_fence=want_fence
    )
    wait_until(lambda: controller.send("broker_heartbeat", 1, request).is_fenced == want_fence)
