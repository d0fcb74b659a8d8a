"""Describes and alters SCRAM credentials, and the quotas for users, clients and IP addresses."""

import sys
from itertools import zip_longest

from ottla.cli.java.exceptions import IllegalArgument, JavaException, execution_failure
from ottla.cli.kafka.configs import entities as kinds
from ottla.cli.kafka.configs.changes import Changes
from ottla.cli.kafka.configs.credentials import alter_scram, describe_scram
from ottla.cli.kafka.configs.entities import Entities
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.quotas import ClientQuotaFilterComponent, Entity, alter_quotas, describe_quotas
from ottla.client.core.admin.scram import MECHANISMS
from ottla.java.double import format_double, parse_double
from ottla.java.hash_order import hash_order, string_hash
from ottla.protocol.client_quotas import CLIENT_ID, CLIENT_QUOTAS, IP, IP_QUOTAS, USER
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_KINDS = {kinds.USERS: USER, kinds.CLIENTS: CLIENT_ID, kinds.IPS: IP}
_DISPLAY_NAMES = {USER: "user-principal", CLIENT_ID: "client-id", IP: "ip"}
_ERRORS = (ApiError, CallTimedOut, UnsupportedVersion)


async def describe_quotas_of(cluster: Cluster, entities: Entities) -> None:
    quotas_by_entity = await _fetch_quotas(cluster, entities)
    for entity in hash_order(quotas_by_entity, _entity_hash, len(quotas_by_entity)):
        names = dict(entity)
        values = quotas_by_entity[entity]
        parts = [
            f"the default {_DISPLAY_NAMES[kind]}"
            if names[kind] is None
            else f"{_DISPLAY_NAMES[kind]} '{names[kind]}'"
            for kind in _DISPLAY_NAMES
            if kind in names
        ]
        quotas = ", ".join(
            f"{key}={format_double(values[key])}" for key in hash_order(values, capacity=len(values))
        )
        sys.stdout.write(f"Quota configs for {', '.join(parts)} are {quotas}\n")

    if kinds.USERS in entities.types and kinds.CLIENTS not in entities.types and "" not in entities.names:
        await describe_scram(cluster, entities.names)


async def alter_quotas_of(cluster: Cluster, entities: Entities, changes: Changes) -> None:
    kind = entities.types[0]
    if kind == kinds.IPS:
        unknown = [key for key in (*changes.added, *changes.deleted) if key not in IP_QUOTAS]
        if unknown:
            raise IllegalArgument(
                "Only connection quota configs can be added for 'ips' using --bootstrap-server. "
                f"Unexpected config names: {', '.join(unknown)}"
            )
        await _alter(cluster, entities, changes)
        return

    if kind == kinds.CLIENTS or len(entities.types) == 2:
        _check_client_quotas(changes)
    else:
        _check_user_configs(entities, changes)

    if any(key in CLIENT_QUOTAS for key in (*changes.added, *changes.deleted)):
        await _alter(cluster, entities, changes)
    else:
        await alter_scram(cluster, entities.names[0], changes)


def _check_client_quotas(changes: Changes) -> None:
    added = [key for key in changes.added if key not in CLIENT_QUOTAS]
    deleted = [key for key in changes.deleted if key not in CLIENT_QUOTAS]
    for keys, done in ((added, "added"), (deleted, "deleted")):
        if keys:
            raise IllegalArgument(
                f"Only quota configs can be {done} for 'clients' using --bootstrap-server. "
                f"Unexpected config names: {','.join(keys)}"
            )


def _check_user_configs(entities: Entities, changes: Changes) -> None:
    supported = {*CLIENT_QUOTAS, *MECHANISMS}
    added = [key for key in changes.added if key not in supported]
    deleted = [key for key in changes.deleted if key not in supported]
    for keys, done in ((added, "added"), (deleted, "deleted")):
        if keys:
            raise IllegalArgument(
                f"Only quota and SCRAM credential configs can be {done} for 'users' using "
                f"--bootstrap-server. Unexpected config names: {','.join(keys)}"
            )

    altered = {*changes.added, *changes.deleted}
    if altered.intersection(MECHANISMS):
        if "" in entities.names:
            raise IllegalArgument(
                "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials "
                "using --bootstrap-server."
            )
        if not altered.isdisjoint(CLIENT_QUOTAS):
            raise IllegalArgument(
                "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using "
                "--bootstrap-server."
            )


async def _alter(cluster: Cluster, entities: Entities, changes: Changes) -> None:
    if len(entities.types) != len(entities.names):
        raise IllegalArgument("Exactly one entity name must be specified for every entity type")

    quotas_by_entity = await _fetch_quotas(cluster, entities)
    current = next(iter(quotas_by_entity.values()), {})
    missing = [key for key in changes.deleted if key not in current]
    if missing:
        raise JavaException(
            f"Invalid config(s): {','.join(missing)}",
            "org.apache.kafka.common.errors.InvalidConfigurationException",
        )

    pairs = zip(entities.types, entities.names, strict=True)
    entity: Entity = tuple((_KINDS[kind], name or None) for kind, name in pairs)
    values: dict[str, float | None] = {key: _parse_quota(key, value) for key, value in changes.added.items()}
    values |= dict.fromkeys(changes.deleted)
    try:
        await cluster.call(alter_quotas(entity, values))
    except _ERRORS as error:
        raise execution_failure(error) from error


async def _fetch_quotas(cluster: Cluster, entities: Entities) -> dict[Entity, dict[str, float]]:
    components = []
    for kind, name in zip_longest(entities.types, entities.names):
        if kind is None:
            raise IllegalArgument("More entity names specified than entity types")
        components.append(ClientQuotaFilterComponent(_KINDS[kind], name))

    try:
        return await cluster.call(describe_quotas(components))
    except _ERRORS as error:
        raise execution_failure(error) from error


def _entity_hash(entity: Entity) -> int:
    """Compute the same hash as `ClientQuotaEntity.hashCode`."""
    return 31 + sum(string_hash(kind) ^ (0 if name is None else string_hash(name)) for kind, name in entity)


def _parse_quota(key: str, value: str) -> float:
    try:
        return parse_double(value)
    except ValueError:
        raise IllegalArgument(f"Cannot parse quota configuration value for {key}: {value}") from None
