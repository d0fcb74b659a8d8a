"""Tests that the console has the same lockout guards as the CLI, and explains how to override each."""

from collections.abc import Iterator

import pytest

from tests.console.test_access import allow, logged_in
from tests.support.console import Visitor, console
from tests.support.guarded import guarded_broker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

PASSWORD = {"password": "changed", "mechanism": "SCRAM-SHA-512"}
ON_CLUSTER = {
    "host": "*",
    "resource_type": "CLUSTER",
    "resource_name": "kafka-cluster",
    "pattern_type": "LITERAL",
}


@pytest.fixture
def root() -> Iterator[Visitor]:
    """The administrator of a new broker that logs in to other brokers with SCRAM."""
    with (
        guarded_broker(sasl_mechanism_inter_broker_protocol="SCRAM-SHA-512") as (_, keys),
        console("", keys) as visitor,
    ):
        yield logged_in(visitor, "root")


def wait_for_acl(root: Visitor, text: str) -> None:
    wait_until(lambda: text in root.get("/access/acls").text, "the ACL")


def test_adding_a_user_never_replaces_a_password(root: Visitor) -> None:
    refusal = root.post("/access/password", name="ana", is_new="true", **PASSWORD)

    assert (refusal.status, "click New password" in refusal.text) == (409, True)
    assert logged_in(root, "ana")
    assert root.post("/access/password", name="User:eva", is_new="true", **PASSWORD).status == 400


@pytest.mark.parametrize("name", ["admin", "node"])
def test_adding_a_likely_super_user_needs_confirmation(root: Visitor, name: str) -> None:
    assert "probably a super user" in root.post("/access/password", name=name, **PASSWORD).text
    assert root.post("/access/password", name=name, is_new="true", confirmed="on", **PASSWORD).status == 303


def test_adding_a_user_who_is_listed_in_super_users_needs_confirmation() -> None:
    with (
        guarded_broker(super_users="User:ANONYMOUS;User:root; User:backup ;Group:eva") as (_, keys),
        console("", keys) as visitor,
    ):
        root = logged_in(visitor, "root")
        assert "probably a super user" in root.post("/access/password", name="backup", **PASSWORD).text
        for name in ("back", "eva"):
            assert root.post("/access/password", name=name, **PASSWORD).status == 303


def test_admin_is_an_ordinary_name_if_there_is_no_authorizer(visitor: Visitor) -> None:
    assert visitor.post("/access/password", name="admin", **PASSWORD).status == 303


def test_a_user_who_could_never_log_in_is_rejected(root: Visitor) -> None:
    assert "could never log in" in root.post("/access/password", name="josé", **PASSWORD).text


def test_a_password_that_brokers_may_use_cannot_be_changed_or_deleted(root: Visitor) -> None:
    for path in ("/access/password", "/access/delete"):
        assert "use kafka-configs.sh" in root.post(path, name="ana", confirmed="on", **PASSWORD).text

    allow(root, "READ", "vitals")  # which shows that this user is an application
    wait_for_acl(root, "vitals")
    for path in ("/access/password", "/access/delete"):
        assert root.post(path, name="ana", **PASSWORD).status == 303


def test_risky_user_changes_require_confirmation_or_a_different_login(root: Visitor) -> None:
    acl = ON_CLUSTER | {"resource_type": "TOPIC", "permission_type": "ALLOW", "operation": "READ"}
    for name in ("root", "eva"):
        root.post("/access/acls", principal=name, **acl)
    wait_for_acl(root, "User:eva")

    assert "Log in as another user" in root.post("/access/delete", name="root").text
    for name, warning in (("eva", "1 existing ACL will apply"), ("root", "logged in as this user")):
        assert warning in root.post("/access/password", name=name, **PASSWORD).text
        assert root.post("/access/password", name=name, confirmed="on", **PASSWORD).status == 303


def test_acl_changes_that_could_lock_out_the_administrator_or_the_brokers_are_guarded(root: Visitor) -> None:
    own = ON_CLUSTER | {"principal": "User:root", "permission_type": "ALLOW", "operation": "ALTER"}
    assert "first ACL for the cluster" in root.post("/access/acls", **own).text
    assert root.post("/access/acls", **own, confirmed="on").status == 303
    wait_for_acl(root, "User:root")

    denial = ON_CLUSTER | {"principal": "*", "permission_type": "DENY", "confirmed": "on"}
    for refusal in (
        root.post("/access/acls/delete", **own),
        root.post("/access/acls", **denial, operation="ALTER"),
        root.post("/access/acls", **denial, operation="CLUSTER_ACTION"),
    ):
        assert (refusal.status, "use kafka-acls.sh" in refusal.text) == (409, True)
    assert "DENY ALTER" not in root.get("/access/acls").text


def test_acls_are_grouped_by_user_with_one_row_per_resource(root: Visitor) -> None:
    for operation, topic in (("READ", "vitals"), ("WRITE", "vitals"), ("READ", "wards")):
        allow(root, operation, topic)
    wait_for_acl(root, "wards")

    text = root.get("/access/acls").text.replace(" \N{MULTIPLICATION SIGN}", "")
    assert "User:ana TOPIC vitals ALLOW READ WRITE TOPIC wards ALLOW READ" in text
