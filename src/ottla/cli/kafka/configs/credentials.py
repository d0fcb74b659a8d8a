"""Describes and alters SCRAM credentials."""

import os
import re
import sys

from ottla.cli.java.exceptions import IllegalArgument, execution_failure
from ottla.cli.kafka.configs.changes import Changes
from ottla.cli.kafka.configs.passwords import without_passwords
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.scram import (
    Credential,
    alter_credentials,
    describe_credentials,
    salted_credential,
)
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.scram import ITERATIONS_MIN
from ottla.protocol.wire.primitives import UnsupportedVersion

_CREDENTIAL = re.compile(r"(?:iterations=(-?[0-9]*),)?password=(.*)")
_RANDOM_BYTES = 32


async def describe_scram(cluster: Cluster, users: list[str]) -> None:
    try:
        credentials_by_user = await cluster.call(describe_credentials(users))
    except (ApiError, CallTimedOut, UnsupportedVersion) as error:
        raise execution_failure(error) from error

    for user, credentials in credentials_by_user.items():
        if isinstance(credentials, ErrorCode):
            reason = f"ExecutionException: {execution_failure(ApiError(credentials))}"
            text = f"Error retrieving SCRAM credential configs for user-principal '{user}': {reason}"
        else:
            infos = ", ".join(f"{name}=iterations={count}" for name, count in credentials.items())
            text = f"SCRAM credential configs for user-principal '{user}' are {infos}"
        sys.stdout.write(f"{text}\n")


async def alter_scram(cluster: Cluster, user: str, changes: Changes) -> None:
    try:
        added = [_parse_credential(mechanism, value) for mechanism, value in changes.added.items()]
        await cluster.call(alter_credentials(user, added, changes.deleted))
    except (ApiError, CallTimedOut, UnsupportedVersion) as error:
        raise execution_failure(error) from error


def _parse_credential(mechanism: str, value: str) -> Credential:
    match = _CREDENTIAL.fullmatch(value)
    if match is None:
        # Kafka prints the enum's name here, which uses underscores instead of hyphens.
        property_ = f"{mechanism.replace('-', '_')}={value}"
        raise IllegalArgument(f"Invalid credential property {without_passwords(property_)}")

    iterations = ITERATIONS_MIN if match[1] in (None, "-1") else int(match[1])
    if iterations < ITERATIONS_MIN:
        raise IllegalArgument(
            f"Iterations {iterations} is less than the minimum {ITERATIONS_MIN} required for {mechanism}"
        )

    return salted_credential(mechanism, match[2], os.urandom(_RANDOM_BYTES), iterations)
