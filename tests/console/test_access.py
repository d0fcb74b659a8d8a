"""Tests for console access control and the audit trail."""

import asyncio
import json
import time
from collections.abc import Iterator
from contextlib import aclosing
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ottla.client import TopicPartition
from ottla.client.blocking import Admin, Producer
from ottla.config.config_exception import ConfigException
from ottla.console.access.audit import user_name
from ottla.console.config import ConsoleConfig
from ottla.console.request import Page
from ottla.console.routes import all_pages
from ottla.console.watching.watcher import Watchers
from ottla.testing import Kafka, broker
from ottla.web.users import Credentials, User
from tests.console.conftest import Audit
from tests.support.console import Visitor, console
from tests.support.guarded import guarded_broker
from tests.support.identity_provider import IdentityProvider, allowing
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

Guarded = tuple[Kafka, dict[str, str]]
_PRIVATE = [each for each in all_pages() if not each.is_public]


@pytest.fixture(scope="module")
def guarded() -> Iterator[Guarded]:
    with guarded_broker() as running:
        yield running


@pytest.fixture
def anonymous(guarded: Guarded, tmp_path: Path) -> Iterator[Visitor]:
    with console("", {**guarded[1], "audit.file": str(tmp_path / "audit")}) as running:
        yield running


def logged_in(anonymous: Visitor, name: str) -> Visitor:
    visitor = Visitor(anonymous.url)
    assert visitor.post("/login", name=name, password="secret").status == 303
    return visitor


def status_of(visitor: Visitor, page: Page) -> int:
    path = page.path.replace("{", "").replace("}", "")
    return (visitor.get if page.method == "GET" else visitor.post)(path).status


def allow(root: Visitor, operation: str, topic: str, type_: str = "TOPIC") -> None:
    acl = {"resource_type": type_, "pattern_type": "LITERAL", "host": "*", "permission_type": "ALLOW"}
    assert (
        root.post("/access/acls", **acl, principal="ana", operation=operation, resource_name=topic).status
        == 303
    )


def test_every_page_requires_a_cluster_login(anonymous: Visitor) -> None:
    assert {status_of(anonymous, each) for each in _PRIVATE} == {401}


def test_a_user_without_permissions_gets_no_server_error(anonymous: Visitor) -> None:
    ana = logged_in(anonymous, "ana")
    assert [each.path for each in _PRIVATE if status_of(ana, each) >= 500] == []


def test_a_user_without_permissions_sees_no_false_alarms(anonymous: Visitor) -> None:
    assert "No active controller is responding" not in logged_in(anonymous, "ana").get("/").text


def test_a_user_sees_only_the_topics_that_kafka_allows(anonymous: Visitor, guarded: Guarded) -> None:
    own, foreign = guarded[0].topic(), guarded[0].topic()
    allow(root := logged_in(anonymous, "root"), "DESCRIBE", own)
    assert foreign in root.get("/topics").text
    ana = logged_in(anonymous, "ana")
    for path in ("/", "/topics", "/map"):
        assert [name for name in (own, foreign) if name in ana.get(path).html] == [own]


def test_viewing_messages_requires_read_permission(
    anonymous: Visitor, guarded: Guarded, audit: Audit
) -> None:
    guarded[0].produce(topic := guarded[0].topic(), b"private")
    allow(logged_in(anonymous, "root"), "DESCRIBE", topic)
    ana, path = logged_in(anonymous, "ana"), f"/topics/{topic}"
    pages = [ana.get(f"{path}/messages"), ana.get(f"{path}/messages/0/0"), ana.post(f"{path}/export")]
    assert [each.status for each in pages] == [403, 403, 403]
    assert all("Kafka permissions: Read (Topic)" in each.text for each in pages)
    assert audit()[-1]["error"] == "TOPIC_AUTHORIZATION_FAILED"


def test_a_lag_of_one_is_flagged_as_uncertain_without_read_permission(
    anonymous: Visitor, guarded: Guarded
) -> None:
    guarded[0].produce(topic := guarded[0].topic(), b"private")
    with Admin(bootstrap_servers=guarded[0].bootstrap) as admin:
        admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 0})
    allow(root := logged_in(anonymous, "root"), "DESCRIBE", topic)
    allow(root, "DESCRIBE", topic, "GROUP")
    assert "just be a transaction marker" in logged_in(anonymous, "ana").get(f"/groups/{topic}").text
    assert "just be a transaction marker" not in root.get(f"/groups/{topic}").text


def test_a_change_runs_with_the_permissions_of_its_user(
    anonymous: Visitor, guarded: Guarded, audit: Audit
) -> None:
    topic = guarded[0].topic()
    assert logged_in(anonymous, "ana").post(f"/topics/{topic}/delete", name=topic).status == 403
    assert (
        audit()[-1].items() >= {"user": "ana", "topic": topic, "error": "TOPIC_AUTHORIZATION_FAILED"}.items()
    )


def test_a_reprocess_request_requires_write_permission_on_the_state_topic(
    anonymous: Visitor, guarded: Guarded
) -> None:
    guarded[0].produce(topic := guarded[0].topic(), b"private")
    with Admin(bootstrap_servers=guarded[0].bootstrap) as admin:
        admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 1})
    states = f"{topic}.failed.replay-state"
    with Producer(bootstrap_servers=guarded[0].bootstrap) as producer:
        registration = json.dumps({"reader": f"group:{topic}", "at_ms": 1})
        producer.send(states, registration, key=f"reader group:{topic}", partition=0)
    allow(root := logged_in(anonymous, "root"), "DESCRIBE", topic, "GROUP")
    for name in (topic, f"{topic}.failed", states):
        allow(root, "READ", name)
    send = partial(
        logged_in(anonymous, "ana").post, f"/consumers/group:{topic}/reprocess", topic=topic, ranges="0@0"
    )
    assert send().status == 403
    allow(root, "WRITE", states)
    assert send().status == 303


def test_wrong_passwords_are_audited_and_rate_limited(anonymous: Visitor, audit: Audit) -> None:
    statuses = [anonymous.post("/login", name="ana", password=f"guess-{n}").status for n in range(7)]
    assert (statuses[0], statuses[-1]) == (403, 429)
    assert "guess" not in str(audit())


def test_a_cookie_is_invalid_after_logout(anonymous: Visitor) -> None:
    ana = logged_in(anonymous, "ana")
    anonymous.cookies = dict(ana.cookies)
    ana.post("/logout")
    assert anonymous.get("/").status == 401


@pytest.mark.parametrize(
    "back", ["//evil.example", "/\\evil.example", "https://evil.example", "/\t/evil.example"]
)
def test_a_login_does_not_redirect_to_another_site(anonymous: Visitor, back: str) -> None:
    assert anonymous.post("/login", name="ana", password="secret", back=back).headers["Location"] == "/"


def test_a_read_only_console_rejects_every_change(kafka: Kafka) -> None:
    with console(kafka.bootstrap, {"read.only": "true"}) as visitor:
        changes = [each for each in _PRIVATE if each.method == "POST" and not each.only_reads]
        assert {status_of(visitor, each) for each in changes} == {403}
        assert "Create a topic" not in visitor.get("/topics").text


@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": "https://evil.example"},
        {"Origin": "null"},
        {"Host": "evil.example"},
        {"Sec-Fetch-Site": "cross-site"},
    ],
)
def test_a_cross_site_request_is_rejected(visitor: Visitor, headers: dict[str, str]) -> None:
    assert visitor.post("/topics", headers, name="planted").status == 403


def test_nothing_changes_if_the_audit_trail_fails(visitor: Visitor, tmp_path: Path) -> None:
    (tmp_path / "audit").unlink()
    (tmp_path / "audit").mkdir()
    assert visitor.post("/topics", name="unaudited").status == 503
    assert visitor.get("/topics/unaudited").status == 404


def test_the_audit_trail_can_be_a_topic(kafka: Kafka) -> None:
    with console(kafka.bootstrap, {"audit.topic": "_audit"}) as visitor:
        visitor.post("/access/password", name="eve", password="tell-nobody", mechanism="SCRAM-SHA-256")
    [entry] = [record.value or b"" for record in kafka.read("_audit")]
    assert (json.loads(entry)["action"], b"tell-nobody" in entry) == ("user.password", False)


def test_all_links_stay_under_the_base_path(kafka: Kafka) -> None:
    with console(kafka.bootstrap, {"base.path": "/kafka/"}) as visitor:
        html = visitor.get(f"/topics/{kafka.topic()}/settings").html
    assert html.count('="/') == html.count('="/kafka/') + html.count('keyshortcuts="/"')


def test_a_misspelled_setting_prevents_startup() -> None:
    with pytest.raises(ConfigException, match=r"Did you mean read\.only"):
        ConsoleConfig.of({"readonly": "true"})


def test_deleting_a_user_without_a_password_is_not_reported_as_a_success(visitor: Visitor) -> None:
    assert "The user nobody has no password." in visitor.post("/access/delete", name="nobody").text


def test_logouts_and_failed_basic_authentication_are_audited(anonymous: Visitor, audit: Audit) -> None:
    logged_in(anonymous, "ana").post("/logout")
    anonymous.get("/topics", {"Authorization": Credentials("root", "guess").authorization or ""})
    assert [(each["action"], each.get("name", each["user"])) for each in audit()] == [
        ("login", "ana"),
        ("logout", "ana"),
        ("login.refused", "root"),
    ]


def test_password_guesses_through_a_proxy_do_not_lock_out_the_user(tmp_path: Path, audit: Audit) -> None:
    (tmp_path / "passwords").write_text("ana: secret")
    keys = {"rest.password.file": str(tmp_path / "passwords"), "audit.file": str(tmp_path / "audit")}
    with console("localhost:1", keys | {"proxy.addresses": "127.0.0.0/8"}) as visitor:
        for n in range(7):
            last = visitor.post(
                "/login", {"X-Forwarded-For": f"10.1.1.{n}, 10.0.0.9"}, name="ana", password=n
            )
        own = visitor.post("/login", {"X-Forwarded-For": "10.0.0.7"}, name="ana", password="secret")
    assert (last.status, own.status, audit()[-1]["address"]) == (429, 303, "10.0.0.7")


def test_only_a_trusted_proxy_can_set_the_client_address(visitor: Visitor, audit: Audit) -> None:
    visitor.get("/topics/missing/messages", {"X-Forwarded-For": "10.0.0.7"})
    assert audit()[-1]["address"] == "127.0.0.1"


def test_a_session_ends_permanently_when_its_password_is_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ottla.web.sessions.SESSION_S", 0)
    (passwords := tmp_path / "passwords").write_text("ana: secret")
    with console("localhost:1", {"rest.password.file": str(passwords)}) as anonymous:
        ana = logged_in(anonymous, "ana")
        passwords.write_text("ana: new")
        assert {ana.get("/").status for _ in range(7)} == {401}
        assert ana.post("/login", name="ana", password="new").status == 303


def test_a_script_request_does_not_trigger_the_browser_password_prompt(anonymous: Visitor) -> None:
    refusal = anonymous.post("/topics/t/export", {"Accept": "*/*", "X-Ottla-Script": "1"})
    assert (refusal.status, "WWW-Authenticate" in refusal.headers) == (401, False)


def test_a_new_password_replaces_the_old_one_for_every_mechanism(
    anonymous: Visitor, guarded: Guarded
) -> None:
    root = logged_in(anonymous, "root")
    root.post("/access/password", name="bo", password="old", mechanism="SCRAM-SHA-256")
    wait_until(lambda: "bo SCRAM-SHA-256" in root.get("/access").text, "the user")
    root.post("/access/password", name="bo", password="secret", mechanism="SCRAM-SHA-512")
    root.post("/access/password", name="later", password="secret", mechanism="SCRAM-SHA-512")
    wait_until(lambda: "later" in root.get("/access").text, "the broker to know all changes")
    with console("", guarded[1] | {"kafka.sasl.mechanism": "SCRAM-SHA-256"}) as other:
        assert other.post("/login", name="bo", password="old").status == 403


_DENIAL = {
    "principal": "ana",
    "host": "*",
    "permission_type": "DENY",
    "operation": "READ",
    "resource_type": "TOPIC",
    "resource_name": "unused",
    "pattern_type": "LITERAL",
}


@pytest.mark.parametrize(
    "change",
    [
        {"principal": " "},
        {"principal": "user:ana"},
        {"host": "ward.example"},
        {"principal": "ana, bob"},
        {"host": "10.0.0.7/8"},
        {"host": "::1"},
        {"host": "2001:DB8:0:0:0:0:0:1"},
        {"host": "::ffff:10.0.0.7"},
        {"principal": "an*"},
        {"principal": "*ana"},
        {"principal": "a*a"},
        {"principal": "ana;bob"},
        {"principal": "User: ana"},
        {"principal": "User:User:ana"},
        {"resource_name": "lab-*"},
        {"resource_name": "a, b"},
        {"resource_name": "lab results"},
        {"resource_name": "lab*", "resource_type": "GROUP"},
        {"resource_type": "GROUP", "operation": "WRITE"},
        {"resource_name": "*", "pattern_type": "PREFIXED"},
    ],
)
def test_an_acl_that_can_never_apply_is_rejected(anonymous: Visitor, change: dict[str, str]) -> None:
    assert logged_in(anonymous, "root").post("/access/acls", **_DENIAL | change).status == 400


@pytest.mark.parametrize(
    "change",
    [
        {"host": "0:0:0:0:0:0:0:2"},
        {"host": "2001:db8::/32"},
        {"principal": "User:CN=*.ward.example,O=Hospital"},
        {"principal": "User:Ana Ruiz"},
    ],
)
def test_an_unusual_acl_that_can_apply_is_created(anonymous: Visitor, change: dict[str, str]) -> None:
    acl = _DENIAL | {"principal": "User:ana"} | change
    assert logged_in(anonymous, "root").post("/access/acls", **acl).status == 303


def test_only_an_acl_that_exists_is_reported_as_deleted(anonymous: Visitor) -> None:
    root, acl = logged_in(anonymous, "root"), _DENIAL | {"principal": "User:ana", "host": "10.0.0.7"}
    root.post("/access/acls", **acl)
    assert [root.post("/access/acls/delete", **acl).status for _ in range(2)] == [303, 404]


def test_a_name_with_a_colon_can_log_in(anonymous: Visitor) -> None:
    root = logged_in(anonymous, "root")
    root.post("/access/password", name="ward:ana", password="secret", mechanism="SCRAM-SHA-512")
    wait_until(lambda: "ward:ana" in root.get("/access").text, "the user")
    assert logged_in(anonymous, "ward:ana").get("/topics").status == 200


def test_logging_out_frees_a_user_slot(anonymous: Visitor, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ottla.console.watching.watcher._USERS_MAX", 1)
    ana, root = logged_in(anonymous, "ana"), logged_in(anonymous, "root")
    assert (ana.get("/topics").status, root.get("/topics").status) == (200, 503)
    ana.post("/logout")
    assert root.get("/topics").status == 200


def test_tokens_from_one_user_cannot_use_up_all_console_slots(kafka: Kafka) -> None:
    config = ConsoleConfig.of({"kafka.bootstrap.servers": kafka.bootstrap})
    user, provider = User(), IdentityProvider()
    user.settings = config.client_settings()

    async def visit() -> None:
        async with aclosing(Watchers(config)) as watchers:
            other = watchers.of(user, Credentials("root", "secret"), "root")
            for number in range(101):
                watchers.of(user, Credentials(token=provider.new_token(jti=str(number))), "ana")
            assert watchers.of(user, Credentials("root", "secret"), "root") is other

    asyncio.run(visit())


def test_an_unverified_user_name_is_not_recorded_in_the_audit_trail(visitor: Visitor, audit: Audit) -> None:
    visitor.post("/login", name="root", password="any")
    assert audit()[-1]["user"] == "ANONYMOUS"
    assert user_name(Credentials("root", "any", subject="CN=ana"), is_verified=False, claim="sub") == "CN=ana"


def test_a_token_identifies_its_user_and_its_expiry_ends_the_session(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KAFKA_OPTS", allowing(tmp_path / "keys"))
    provider, (plain, controller, sasl) = IdentityProvider(), free_ports(3)
    listeners = f"PLAINTEXT://127.0.0.1:{plain},CONTROLLER://127.0.0.1:{controller},LOGIN://127.0.0.1:{sasl}"
    config: dict[str, Any] = {
        **{key.replace(".", "_"): text for key, text in provider.properties(tmp_path / "keys").items()},
        "listeners": listeners,
        "advertised_listeners": listeners,
        "controller_quorum_bootstrap_servers": f"127.0.0.1:{controller}",
        "listener_security_protocol_map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
        "sasl_enabled_mechanisms": "OAUTHBEARER",
        "sasl_oauthbearer_sub_claim_name": "email",
    }
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    keys = {
        "kafka.security.protocol": "SASL_PLAINTEXT",
        "kafka.sasl.mechanism": "PLAIN",
        "kafka.sasl.jaas.config": f'{module} required username="a" password="b";',
        "sasl.oauthbearer.sub.claim.name": "email",
        "audit.file": str(tmp_path / "audit"),
    }
    with broker(**config), console(f"127.0.0.1:{sasl}", keys) as visitor:
        visitor.post("/login", token=provider.new_token(email="ana@ward.example"))
        assert '"user": "ana@ward.example"' in (tmp_path / "audit").read_text()
        assert visitor.get("/topics").status == 200
        monkeypatch.setattr("ottla.web.tokens.wall_ms", lambda: (time.time() + 601) * 1000)
        assert visitor.get("/topics").status == 401
