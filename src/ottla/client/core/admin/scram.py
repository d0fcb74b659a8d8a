"""Describes and alters SCRAM credentials (KIP-554). The client sends a salted hash, never the password."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.client.core.call import ANYONE, CONTROLLER, Call, error_code, raise_error
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.scram import SCRAM_HASHES, scram_salt
from ottla.protocol.wire.messages.alter_user_scram_credentials_request import (
    AlterUserScramCredentialsRequest,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)
from ottla.protocol.wire.messages.alter_user_scram_credentials_response import (
    AlterUserScramCredentialsResponse,
)
from ottla.protocol.wire.messages.describe_user_scram_credentials_request import (
    DescribeUserScramCredentialsRequest,
    UserName,
)
from ottla.protocol.wire.messages.describe_user_scram_credentials_response import (
    DescribeUserScramCredentialsResponse,
)

MECHANISMS = {"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}
"""The numeric code for each mechanism in requests and responses."""


class Credential(NamedTuple):
    """A SCRAM credential to add to a user."""

    mechanism: str
    iterations: int
    salt: bytes
    salted_password: bytes


def salted_credential(mechanism: str, password: str, random: bytes, iterations: int) -> Credential:
    """Return a credential for `password` (RFC 5802 §3). Raises ApiError if the password is empty.

    The salt is derived from `random`, which must be at least 17 bytes long.
    """
    if not password:
        raise ApiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Password must not be empty")
    salt = scram_salt(random)
    salted_password = SCRAM_HASHES[mechanism].salted_password(password, salt, iterations)
    return Credential(mechanism, iterations, salt, salted_password)


def describe_credentials(users: Sequence[str] = ()) -> Call[dict[str, dict[str, int] | ErrorCode]]:
    """Describe the SCRAM credentials of `users`, or by default of all users.

    Each user maps either to the iteration count for each mechanism, or to an error code.

    Java: `Admin.describeUserScramCredentials`.
    """
    request = DescribeUserScramCredentialsRequest(users=[UserName(name=user) for user in users])
    return Call("describeUserScramCredentials", ANYONE, request, _read_credentials)


def _read_credentials(
    response: DescribeUserScramCredentialsResponse,
) -> dict[str, dict[str, int] | ErrorCode]:
    raise_error(response.error_code, response.error_message)

    names = {number: name for name, number in MECHANISMS.items()}
    credentials: dict[str, dict[str, int] | ErrorCode] = {}
    for result in response.results:
        code = error_code(result.error_code)
        if code is ErrorCode.NONE:
            infos = result.credential_infos
            credentials[result.user] = {
                names.get(info.mechanism, "UNKNOWN"): info.iterations for info in infos
            }
        elif code is not ErrorCode.RESOURCE_NOT_FOUND:
            credentials[result.user] = code
    return credentials


def alter_credentials(user: str, added: Sequence[Credential], deleted: Sequence[str]) -> Call[None]:
    """Add credentials for `user`, and delete the user's credentials for the mechanisms in `deleted`."""
    request = AlterUserScramCredentialsRequest(
        deletions=[
            ScramCredentialDeletion(name=user, mechanism=MECHANISMS[mechanism]) for mechanism in deleted
        ],
        upsertions=[
            ScramCredentialUpsertion(
                name=user,
                mechanism=MECHANISMS[credential.mechanism],
                iterations=credential.iterations,
                salt=credential.salt,
                salted_password=credential.salted_password,
            )
            for credential in added
        ],
    )
    return Call("alterUserScramCredentials", CONTROLLER, request, _check_altered)


def _check_altered(response: AlterUserScramCredentialsResponse) -> None:
    for result in response.results:
        raise_error(result.error_code, result.error_message, retriable=(ErrorCode.NOT_CONTROLLER,))
