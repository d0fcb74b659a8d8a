"""`ottla users` and `ottla acls` change only what they name, and don't lock anyone out."""

import json
import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from ottla.cli.main import run
from ottla.client.admin import AclFilter
from ottla.client.blocking import Admin
from ottla.protocol.errors import TopicAlreadyExists
from tests.cli.completing import candidates
from tests.support.guarded import guarded_broker
from tests.support.standard_input import standard_input
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration
BOTH = ("SCRAM-SHA-256", "SCRAM-SHA-512")
Broker = tuple[Admin, str]


@dataclass
class Shell:
    """Runs commands as a SCRAM user."""

    address: str
    config: Path
    capsys: pytest.CaptureFixture[str]
    monkeypatch: pytest.MonkeyPatch

    def log_in(self, user: str, password: str = "secret", mechanism: str = "SCRAM-SHA-512") -> None:
        self.config.write_text(
            f"bootstrap.servers={self.address}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n"
            "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
            f'username="{user}" password="{password}";\n'
        )

    def exit_code(self, line: str) -> int:
        return run([*shlex.split(line), f"--command-config={self.config}"])

    def run(self, line: str, stdin: str = "", code: int = 0) -> str:
        """Return standard output, or standard error if the command is expected to fail."""
        with standard_input(stdin.encode()):
            actual = self.exit_code(line)
        output = self.capsys.readouterr()
        assert actual == code, output
        return output.err if code else output.out

    def listed(self, command: str, count: int, filters: str = "") -> Any:
        """Wait until a list has `count` entries, and return them."""
        line = f"{command} list --json {filters}"
        wait_until(lambda: len(json.loads(self.run(line))[command]), equals=count)
        return json.loads(self.run(line))[command]


@pytest.fixture(scope="module")
def node() -> Iterator[Broker]:
    with (
        guarded_broker(sasl_mechanism_controller_protocol="SCRAM-SHA-256") as (kafka, keys),
        Admin(bootstrap_servers=kafka.bootstrap) as admin,
    ):
        yield admin, keys["kafka.bootstrap.servers"]


@pytest.fixture
def shell(
    node: Broker, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> Shell:
    admin, address = node
    shell = Shell(address, tmp_path / "client.properties", capsys, monkeypatch)
    shell.log_in("root")
    admin.delete_acls([AclFilter()])
    for user in json.loads(shell.run("users --json"))["users"]:
        if user["name"] == "bob":
            for mechanism in user["mechanisms"]:
                admin.delete_password("bob", mechanism=mechanism)
    shell.listed("acls", 0)
    shell.listed("users", 2)
    return shell


def create_bob(shell: Shell, *, is_application: bool = True) -> None:
    shell.run(f"users create bob --mechanism {BOTH[0]} --mechanism {BOTH[1]}", "old\n")
    wait_until(lambda: shell.listed("users", 3)[1]["mechanisms"], equals=list(BOTH))
    if is_application:
        shell.run("acls allow bob read --topic orders")
        shell.listed("acls", 1)


def test_a_new_password_works_with_both_mechanisms(shell: Shell) -> None:
    create_bob(shell)
    assert "canary" not in shell.run("users set-password bob", " canary \r\n")
    for mechanism in BOTH:
        shell.log_in("bob", " canary ", mechanism)
        wait_until(lambda: shell.exit_code("topics list"), equals=0)


def test_deleting_a_user_covers_both_mechanisms_and_reports_remaining_acls(shell: Shell) -> None:
    create_bob(shell)
    assert "orders" in shell.run("users delete bob --yes")
    assert [user["name"] for user in shell.listed("users", 2)] == ["ana", "root"]
    shell.listed("acls", 1)
    assert "--yes" in shell.run("users create bob", "new\n", code=1)


@pytest.mark.parametrize("action", ["delete", "set-password"])
def test_a_user_that_may_be_a_broker_is_protected(shell: Shell, action: str) -> None:
    create_bob(shell, is_application=False)
    assert "stop replication" in shell.run(f"users {action} bob --yes", "new\n", code=1)


def test_the_suggested_commands_can_delete_a_user_that_was_mistaken_for_a_broker(shell: Shell) -> None:
    create_bob(shell, is_application=False)
    for line in shell.run("users delete bob --yes", code=1).splitlines()[-2:]:
        words = shlex.split(line)
        assert run(words[words.index("configs") :]) == 0
    shell.capsys.readouterr()
    assert [user["name"] for user in shell.listed("users", 2)] == ["ana", "root"]


@pytest.mark.parametrize(
    ("line", "stdin", "code", "message"),
    [
        ("users create ana --yes", "new", 1, "already exists"),
        ("users create bob", "\n", 1, "one line"),
        ("users create bob", "one\ntwo\n", 1, "one line"),
        ("users set-password bob", "new", 1, "does not exist"),
        ("users set-password root", "new", 1, "--yes"),
        ("users delete ana", "", 1, "--yes"),
        ("users delete root --yes", "", 1, "lock you out"),
        ("acls deny root all --cluster --yes", "", 1, "lock you out"),
        ("acls deny ana read --topic t", "", 1, "--yes"),
        ("acls allow ana describe --cluster", "", 1, "--yes"),
        ("acls allow ana read", "", 2, "--topic"),
        ("acls allow '' read --topic t", "", 2, "empty"),
        ("acls allow ana reed --topic t", "", 2, "not one of the operations"),
        ("acls allow ana write --group g", "", 2, "only supports the operations"),
        ("acls allow ana read --topic t --host ward", "", 2, "Host names never match"),
        ("acls deny ana read --topic '*-dlq' --yes", "", 2, "only at the end"),
        ("acls deny ana read --topic a,b --yes", "", 2, "repeat the option"),
        ("acls deny user:ana read --topic t --yes", "", 2, "Invalid principal"),
        ("acls deny 'an*' read --topic t --yes", "", 2, "Invalid principal"),
        ("acls deny ana read --group a,b --yes", "", 2, "repeat the option"),
        ("acls deny ana,bob read --topic t --yes", "", 2, "Invalid principal"),
        ("users create User:bob", "new", 2, "plain name"),
        ("users create josé --yes", "new", 2, "could never log in"),
        ("users create admin", "new", 1, "--yes"),
        ("users create node", "new", 1, "--yes"),
        ("acls delete --yes", "", 2, "Name the ACLs"),
        ("acls delete ana --yes", "", 1, "No ACL matches"),
    ],
)
def test_an_invalid_command_changes_nothing(
    shell: Shell, line: str, stdin: str, code: int, message: str
) -> None:
    assert message in shell.run(line, stdin, code)
    shell.listed("acls", 0)
    shell.listed("users", 2)


def test_the_preview_warns_about_a_super_user(shell: Shell) -> None:
    assert "super user" in shell.run("users create admin --dry-run")
    assert "super user" not in shell.run("users create administrator --dry-run")


def test_a_certificates_name_may_have_commas(shell: Shell) -> None:
    shell.run("acls allow CN=ana,O=Hospital read --topic t")
    shell.listed("acls", 1)


@pytest.mark.parametrize(
    ("declared", "code", "message"),
    [
        ("users: {admin: {password: !env PASSWORD}}", 0, "probably a super user"),
        ("users: {josé: {password: !env PASSWORD}}", 1, "could never log in"),
        ("acls: {ana: [{deny: read, topic: 'a, b'}]}", 1, "its own ACL"),
        ("acls: {ana: [{deny: read, group: 'a, b', literal: true}]}", 0, "group a, b"),
    ],
)
def test_apply_has_the_same_checks(
    shell: Shell, tmp_path: Path, declared: str, code: int, message: str
) -> None:
    shell.monkeypatch.setenv("PASSWORD", "secret")
    (file := tmp_path / "cluster.yaml").write_text(declared, "utf-8")
    assert message in shell.run(f"apply {file} --dry-run", code=code)


def test_every_acl_field_has_an_option(shell: Shell) -> None:
    shell.run(
        "acls allow ana all --topic 't*' --group g --transactional-id x --delegation-token d --user User:u "
        "--cluster --literal --host 10.0.0.7 --yes"
    )
    acls = shell.listed("acls", 6)
    assert [acl["resourceName"] for acl in acls] == ["t*", "g", "kafka-cluster", "x", "d", "User:u"]
    assert {(acl["patternType"], acl["host"]) for acl in acls} == {("literal", "10.0.0.7")}


def test_list_includes_matching_prefixes_but_delete_does_not(shell: Shell) -> None:
    shell.run("acls allow ana read,write --topic 'lab-*' --topic lab-1 --topic other")
    shell.run("acls deny bob read --topic lab-1 --yes")
    shell.listed("acls", 5, "--topic lab-1")
    shell.listed("acls", 1, "--permission deny")
    assert "--yes" in shell.run("acls delete ana", code=1)
    shell.run("acls delete ana read --topic lab-1 --yes")
    shell.listed("acls", 6)
    assert shell.listed("acls", 1, "ana read --topic lab-1")[0]["patternType"] == "prefixed"


def test_side_effects_on_other_permissions_are_pointed_out(shell: Shell) -> None:
    assert "first ACL" in shell.run("acls allow ana read --topic 'lab-*'")
    shell.listed("acls", 1)
    assert "first ACL" not in shell.run("acls deny ana read --topic lab-1 --yes")
    shell.listed("acls", 2)
    assert "can grant access" in shell.run("acls delete ana read --topic lab-1 --dry-run")
    assert "last ACL" in shell.run("acls delete ana --dry-run")


def test_deleting_acls_that_would_lock_out_the_current_user_is_rejected(shell: Shell) -> None:
    shell.run("acls allow ana alter --cluster --yes")
    shell.listed("acls", 1)
    shell.log_in("ana")
    assert "lock you out" in shell.run("acls delete --cluster --yes", code=1)


def test_the_command_suggested_by_status_grants_the_permission(shell: Shell) -> None:
    shell.log_in("ana")
    suggested = shell.run("status group 'night shift'", code=1).partition("ottla acls ")[2].splitlines()[0]
    shell.log_in("root")
    shell.run(f"acls {suggested}")
    assert shell.listed("acls", 1, "ana read")[0]["resourceName"] == "night shift"


@pytest.mark.parametrize("command", ["users delete", "acls allow"])
def test_user_names_have_shell_completion(shell: Shell, command: str) -> None:
    assert candidates(["ottla", *command.split(), "--command-config", str(shell.config), "a"]) == ["ana"]


def test_a_combined_consume_and_produce_rule_is_rejected_with_two_working_alternatives(shell: Shell) -> None:
    line = "acls allow ward read,write --topic vitals --group ward --transactional-id ward --host 10.0.0.1"
    for suggestion in re.findall(r"To allow \w+: .*? (acls .*)", shell.run(line, code=2)):
        shell.run(suggestion)

    assert {(acl["operation"], acl["resourceType"], acl["host"]) for acl in shell.listed("acls", 4)} == {
        ("read", "topic", "10.0.0.1"),
        ("read", "group", "10.0.0.1"),
        ("write", "topic", "10.0.0.1"),
        ("write", "transactional_id", "10.0.0.1"),
    }


@pytest.mark.parametrize("user", ["ana", "User:40417"])
def test_wildcard_acls_are_listed_for_a_user_but_not_deleted(user: str, shell: Shell) -> None:
    for principal in ("'*'", user, "other"):
        shell.run(f"acls allow {principal} read --topic vitals")
    shell.listed("acls", 3)
    assert shell.listed("acls", 2, user)[0]["principal"] == "User:*"

    shell.run(f"acls delete {user} --yes")
    assert [acl["principal"] for acl in shell.listed("acls", 2)] == ["User:*", "User:other"]


@pytest.mark.parametrize(
    ("line", "granted", "missing"),
    [
        ("tail beds --no-follow", None, "read"),
        ("tail beds --no-follow", "write", "read"),
        ("tail beds,cots --no-follow", "write", "read"),
        ("produce beds", None, "write"),
        ("produce beds", "read", "write"),
        ("produce beds", "write", "read"),
        ("produce beds --tombstone", "read", "write"),
    ],
)
def test_a_denied_command_prints_the_missing_acl(
    line: str, granted: str | None, missing: str, node: Broker, shell: Shell
) -> None:
    with suppress(TopicAlreadyExists):
        node[0].create_topic("beds", partitions=1)
    shell.run("produce beds", "first\n")
    if granted:
        shell.run(f"acls allow ana {granted} --topic beds")
        shell.listed("acls", 1)

    shell.log_in("ana")
    error = shell.run(line, "second\n", code=3 if "," in line else 1)
    assert f"acls allow User:ana {missing} --topic beds " in error
