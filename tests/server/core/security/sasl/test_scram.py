"""Tests for the client and server sides of SCRAM."""

import re
from base64 import b64encode

import pytest

from ottla.client.core.admin.scram import salted_credential
from ottla.net.sasl.scram import Scram
from ottla.protocol.errors import ApiError
from ottla.protocol.scram import SCRAM_HASHES
from ottla.server.core.metadata.delegation_tokens import DelegationToken, TokenSecret
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.metadata.scram import ScramKey, ScramMechanism, credential_of
from ottla.server.core.security.sasl.mechanism import AuthenticationError, Identity
from ottla.server.core.security.sasl.scram import ScramServer
from ottla.server.core.security.sasl.scram_users import ScramUsers
from ottla.server.core.state_machine.maps import PersistentMap

NAME = "ana=a,b"
SALT = b"salt"


TOKEN = DelegationToken("id", "User:ana", "User:ana", (), 0, 9_000, 5_000)
SECRET = TokenSecret("key")


def users(mechanism: str = "SCRAM-SHA-256") -> ScramUsers:
    """One user, whose password is `secret`, and one delegation token."""
    number = ScramMechanism[mechanism.replace("-", "_")]
    salted = SCRAM_HASHES[mechanism].salted_password("secret", SALT, 4_096)
    credential = credential_of(number, salted, SALT, 4_096)
    image = EMPTY._replace(
        scram=PersistentMap([(ScramKey(number, NAME), credential)]),
        delegation_tokens=PersistentMap([(TOKEN.token_id, TOKEN)]),
    )
    return ScramUsers(mechanism, lambda: image, "cluster id", SECRET)


def new_server(mechanism: str = "SCRAM-SHA-256") -> ScramServer:
    return ScramServer(mechanism, users(mechanism).find, "servernonce")


def log_in(server: ScramServer, client: Scram) -> None:
    proof = client.respond(server.respond(client.first()))
    assert proof is not None
    assert client.respond(server.respond(proof)) is None


@pytest.mark.parametrize("algorithm", ["SHA-256", "SHA-512"])
def test_a_client_and_a_node_prove_that_they_know_the_password(algorithm: str) -> None:
    server = new_server(f"SCRAM-{algorithm}")
    log_in(server, Scram(f"SCRAM-{algorithm}", NAME, "secret", "nonce"))
    assert server.identity == Identity(NAME)


def test_a_wrong_password_is_rejected_without_revealing_why() -> None:
    server = new_server()
    with pytest.raises(AuthenticationError, match=r"^$"):
        log_in(server, Scram("SCRAM-SHA-256", NAME, "wrong", "nonce"))
    assert server.identity is None


def test_an_unknown_user_gets_the_same_challenge_each_time() -> None:
    first = Scram("SCRAM-SHA-256", "eve", "secret", "nonce").first()
    shared = users()
    challenges = {ScramServer("SCRAM-SHA-256", shared.find, "n").respond(first) for _ in range(2)}
    assert len(challenges) == 1


def test_the_salt_for_an_unknown_user_looks_like_a_real_salt() -> None:
    created = salted_credential("SCRAM-SHA-256", "secret", bytes(range(100, 132)), 4_096).salt
    assert re.fullmatch(rb"[0-9a-z]{24,26}", created)
    assert re.fullmatch(rb"[0-9a-z]{24,26}", users().find("eve", False).credential.salt)


def test_an_empty_password_is_rejected() -> None:
    with pytest.raises(ApiError, match="Password must not be empty"):
        salted_credential("SCRAM-SHA-256", "", bytes(32), 4_096)


def test_an_unknown_user_gets_the_same_challenge_from_all_nodes() -> None:
    assert users().find("eve", False) == users().find("eve", False)


def test_a_token_credential_is_computed_only_once() -> None:
    shared = users()
    assert shared.find("id", True).credential is shared.find("id", True).credential


def test_an_unknown_user_fails_the_same_way_as_a_wrong_password() -> None:
    with pytest.raises(AuthenticationError, match=r"^$"):
        log_in(new_server(), Scram("SCRAM-SHA-256", "eve", "secret", "nonce"))


@pytest.mark.parametrize("message", [b"", b"n,,n=ana", b"p=tls-unique,,n=ana,r=x", b"n,,n=a,b,r=x", b"\xff"])
def test_an_invalid_first_message_is_rejected(message: bytes) -> None:
    with pytest.raises(AuthenticationError):
        new_server().respond(message)


def test_a_proof_replayed_from_another_login_is_rejected() -> None:
    client, server = Scram("SCRAM-SHA-256", NAME, "secret", "nonce"), new_server()
    proof = client.respond(server.respond(client.first()))
    assert proof is not None
    repeated = ScramServer("SCRAM-SHA-256", users().find, "othernonce")
    repeated.respond(Scram("SCRAM-SHA-256", NAME, "secret", "nonce").first())
    with pytest.raises(AuthenticationError):
        repeated.respond(proof)


def test_a_client_cannot_impersonate_another_user() -> None:
    with pytest.raises(AuthenticationError, match="authorization id that is different from username"):
        new_server().respond(b"n,a=ben,n=ana,r=nonce")


def test_a_delegation_token_authenticates_its_owner_until_it_expires() -> None:
    server, password = new_server(), b64encode(SECRET.hmac_of("id")).decode()
    log_in(server, Scram("SCRAM-SHA-256", "id", password, "nonce", is_by_token=True))
    assert server.identity == Identity("ana", expires_ms=5_000, is_by_token=True)


@pytest.mark.parametrize("token_id", ["id", "unknown"])
def test_an_invalid_token_is_rejected(token_id: str) -> None:
    with pytest.raises(AuthenticationError, match=r"^$"):
        log_in(new_server(), Scram("SCRAM-SHA-256", token_id, "wrong", "nonce", is_by_token=True))


def test_a_token_cannot_be_used_as_a_user_name() -> None:
    password = b64encode(SECRET.hmac_of("id")).decode()
    with pytest.raises(AuthenticationError, match=r"^$"):
        log_in(new_server(), Scram("SCRAM-SHA-256", "id", password, "nonce"))


def test_a_repeated_nonce_from_old_librdkafka_is_rejected_with_an_upgrade_hint() -> None:
    server = new_server()
    server.respond(b"n,,n=ana,r=nonce")
    with pytest.raises(AuthenticationError) as refusal:
        server.respond(b"c=biws,r=noncenonceservernonce,p=AAAA")
    assert "Upgrade the client's librdkafka" in refusal.value.detail
