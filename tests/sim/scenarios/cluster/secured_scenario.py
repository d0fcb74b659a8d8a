"""Simulation of a cluster in which all nodes and clients authenticate, and ACLs and quotas limit users."""

from dataclasses import replace
from typing import Any, Final

from ottla.client.core.admin.quotas import alter_quotas
from ottla.protocol.ids import TopicPartition
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.sim.cluster.members import Members
from tests.sim.scenarios.cluster.limited_user import FAST, QUOTA, SESSION_MS, SLOW, LimitedUser
from tests.sim.scenarios.cluster.permission_churn import PermissionChurn
from tests.sim.scenarios.cluster.scenario import Client, ClusterRun

_MODULE: Final = "org.apache.kafka.common.security.plain.PlainLoginModule required"
NODE_SECURITY: Final = {
    "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "sasl.mechanism.controller.protocol": "PLAIN",
    "plain.sasl.jaas.config": (
        f'{_MODULE} username="node" password="n0de" '
        f'user_node="n0de" user_{FAST}="{FAST}" user_{SLOW}="{SLOW}";'
    ),
    "connections.max.reauth.ms": str(SESSION_MS),
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:node",
}
CLIENT_LOGIN: Final[dict[str, Any]] = {
    "security_protocol": "SASL_PLAINTEXT",
    "sasl_mechanism": "PLAIN",
    "sasl_username": "node",
    "sasl_password": "n0de",
}


class SecuredRun(ClusterRun):
    """Adds the limited users to the clients of the usual scenario."""

    def _create_members(self, settings: dict[str, str]) -> Members:
        return replace(super()._create_members(settings | NODE_SECURITY), login=CLIENT_LOGIN)

    async def _create(self) -> list[TopicPartition]:
        admin = self._members.connect("admin")
        await admin.call(alter_quotas((("user", FAST),), {"producer_byte_rate": float(QUOTA)}))
        await admin.close()
        return await super()._create()

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        members = self._members
        world = self._world
        return [
            *super()._writers(partitions),
            PermissionChurn(members.connect("security"), partitions[0].topic, world.random),
            *(
                LimitedUser(user, broker, partitions, self._delivery, world.random)
                for broker in members.brokers
                for user in (FAST, SLOW)
            ),
        ]
