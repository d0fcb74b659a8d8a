"""Tests for AlterUserScramCredentials."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.scram import SCRAM_HASHES
from ottla.protocol.wire.messages.alter_user_scram_credentials_request import (
    AlterUserScramCredentialsRequest,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)
from ottla.server.core.controller.security.scram import AlterUserScramCredentials
from ottla.server.core.metadata.scram import ScramKey, ScramMechanism
from tests.server.core.controller.cluster import Cluster

SHA_256 = ScramMechanism.SCRAM_SHA_256
ALICE = ScramKey(SHA_256, "alice")
SALTED_PASSWORD = SCRAM_HASHES[SHA_256.title].salted_password("secret", b"salt", 4_096)
OK = (ErrorCode.NONE, None)
TWICE = (ErrorCode.DUPLICATE_RESOURCE, "A user credential cannot be altered twice in the same request")


def store(user: str = "alice", mechanism: int = SHA_256, iterations: int = 4_096) -> ScramCredentialUpsertion:
    return ScramCredentialUpsertion(
        name=user,
        mechanism=mechanism,
        iterations=iterations,
        salt=b"salt",
        salted_password=SALTED_PASSWORD,
    )


def remove(user: str = "alice", mechanism: int = SHA_256) -> ScramCredentialDeletion:
    return ScramCredentialDeletion(name=user, mechanism=mechanism)


def alter(
    cluster: Cluster, *changes: ScramCredentialUpsertion | ScramCredentialDeletion
) -> dict[str, tuple[int, str | None]]:
    request = AlterUserScramCredentialsRequest(
        deletions=[each for each in changes if isinstance(each, ScramCredentialDeletion)],
        upsertions=[each for each in changes if isinstance(each, ScramCredentialUpsertion)],
    )
    results = cluster.run(AlterUserScramCredentials(request)).results
    return {each.user: (each.error_code, each.error_message) for each in results}


def test_the_stored_credential_verifies_the_password_but_does_not_contain_it() -> None:
    cluster, formulas = Cluster(), SCRAM_HASHES[SHA_256.title]
    assert alter(cluster, store()) == {"alice": OK}
    credential = cluster.image.scram[ALICE]
    assert credential.stored_key == formulas.stored_key(formulas.client_key(SALTED_PASSWORD))
    assert credential.server_key == formulas.server_key(SALTED_PASSWORD)
    assert SALTED_PASSWORD not in credential


def test_a_credential_can_be_removed() -> None:
    cluster = Cluster()
    alter(cluster, store())
    assert alter(cluster, remove()) == {"alice": OK}
    assert ALICE not in cluster.image.scram


def test_a_user_can_be_altered_only_once_per_request() -> None:
    cluster = Cluster()
    alter(cluster, store())
    assert alter(cluster, remove(), store(), store(), store("bob")) == {"alice": TWICE, "bob": OK}
    assert ALICE in cluster.image.scram


@pytest.mark.parametrize(
    ("change", "error", "reason"),
    [
        (store(""), ErrorCode.UNACCEPTABLE_CREDENTIAL, "Username must not be empty"),
        (store(mechanism=9), ErrorCode.UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism"),
        (store(iterations=4_095), ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too few iterations"),
        (store(iterations=16_385), ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too many iterations"),
        (
            remove("bob"),
            ErrorCode.RESOURCE_NOT_FOUND,
            "Attempt to delete a user credential that does not exist",
        ),
    ],
)
def test_an_invalid_change_is_rejected(
    change: ScramCredentialUpsertion | ScramCredentialDeletion, error: ErrorCode, reason: str
) -> None:
    cluster = Cluster()
    assert alter(cluster, change) == {change.name: (error, reason)}
    assert len(cluster.image.scram) == 0


def test_old_metadata_versions_do_not_support_scram_credentials() -> None:
    refusal = ErrorCode.UNSUPPORTED_VERSION, "The current metadata.version does not support SCRAM"
    assert alter(Cluster(10), store()) == {"alice": refusal}
