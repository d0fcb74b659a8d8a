"""Tests for `ottla apply` and `ottla export` against a real broker and registry."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from ottla.cli.main import run
from ottla.testing import broker, schema_registry
from tests.docs.page import blocks
from tests.support.paths import ROOT

pytestmark = pytest.mark.integration

ADDRESS = {"type": "record", "name": "Address", "fields": [{"name": "city", "type": "string"}]}
PATIENT = {"type": "record", "name": "Patient", "fields": [{"name": "home", "type": "Address"}]}


class Operator(NamedTuple):
    directory: Path
    options: list[str]
    output: pytest.CaptureFixture[str]

    def run(self, *words: object, code: int = 0) -> str:
        found = run([*map(str, words), *self.options])
        out, error = self.output.readouterr()
        assert found == code, out + error
        return error if code else out

    def apply(self, text: str, *options: str, code: int = 0) -> str:
        (self.directory / "cluster.yaml").write_text(text)
        return self.run("apply", self.directory / "cluster.yaml", "--yes", *options, code=code)

    def plan(self, text: str, *options: str) -> Any:
        return json.loads(self.apply(text, "--dry-run", "--json", *options))


@pytest.fixture(scope="module")
def addresses() -> Iterator[list[str]]:
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    with (
        broker(
            authorizer_class_name=authorizer,
            super_users="User:ANONYMOUS",
            sasl_mechanism_inter_broker_protocol="SCRAM-SHA-256",
        ) as kafka,
        schema_registry(kafka, "_schemas") as url,
    ):
        yield [kafka.bootstrap, "--registry", url]


@pytest.fixture
def operator(addresses: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Operator:
    """An operator of an empty cluster."""
    operator = Operator(tmp_path, addresses, capsys)
    operator.apply(
        "topics: {_kept: {}}\ngroups:\nusers: {board: {mechanisms: []}}\nacls:\nquotas: []\nschemas:",
        "--prune",
    )
    for path, content in {
        "schemas/address.avsc": ADDRESS,
        "schemas/patient.avsc": PATIENT,
        "secrets/board": "swordfish",
    }.items():
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_text(json.dumps(content))
    return operator


@pytest.fixture
def example(monkeypatch: pytest.MonkeyPatch) -> str:
    """The example of the page, for one broker without Connect."""
    monkeypatch.setenv("BILLING_PASSWORD", "swordfish")
    (text,) = (block.text for block in blocks(ROOT / "docs/operations/gitops.md") if block.language == "yaml")
    return re.sub(r"connectors:\n( .*\n)+", "", text).replace(
        "replication_factor: 3", "replication_factor: 1"
    )


def test_a_second_apply_changes_nothing_except_unverifiable_passwords(
    operator: Operator, example: str
) -> None:
    assert "swordfish" not in operator.apply(example)
    assert [change["resource"] for change in operator.plan(example, "--prune")["changes"]] == [
        "user billing",
        "user board",
    ]


def test_applying_an_export_to_the_same_cluster_changes_nothing(
    operator: Operator, example: str, tmp_path: Path
) -> None:
    operator.apply(example)
    assert operator.run("export", tmp_path / "out").count(".yaml") == 6
    assert operator.run("apply", tmp_path / "out", "--prune") == "The cluster already matches the files.\n"


def test_deletion_requires_prune_and_skips_kept_and_internal_topics(operator: Operator) -> None:
    operator.apply(
        "topics:\n  a:\n  lab-1:\n  ward-counts-changelog:\n  connect-offsets:\n"
        "quotas: [{user: a, request_percentage: 1}]"
    )
    files = "topics: {_kept: {}}\nkeep: [topic lab-*]"
    assert operator.plan(files) == {"status": "planned", "changes": [], "undeclared": ["topic a"]}
    assert (
        operator.apply(files, "--prune")
        == "- topic a\n    ! Loses data: all its records are deleted.\nDeleted topic a.\n"
    )


@pytest.mark.parametrize(
    ("changed", "warning"),
    [
        ("partitions: 2, config: {retention.ms: -1}", "Moves keys"),
        ("config: {retention.ms: 5}", "Loses data"),
        ("config: {}", "Loses data"),
        ("config: {retention.ms: -1, retention.bytes: 5}", "Loses data"),
        ("config: {retention.ms: -1, cleanup.policy: compact}", "Loses data"),
    ],
)
def test_a_harmful_change_prints_a_warning(operator: Operator, changed: str, warning: str) -> None:
    operator.apply("topics: {a: {config: {retention.ms: -1}}}")
    assert f"! {warning}" in operator.apply(f"topics: {{a: {{{changed}}}}}", "--prune")


def own_settings(operator: Operator) -> list[str]:
    """Return the settings of the topic `a`, as the lines that would unset them."""
    changes = operator.plan("topics: {a: , _kept: }", "--prune")["changes"]
    return [line.removeprefix("- ") for change in changes for line in change["details"]]


@pytest.mark.parametrize(
    "setting",
    [
        "retention.ms=-1",
        "retention.ms=2592000000",
        "cleanup.policy=compact",
        "delete.retention.ms=604800000",
        "min.compaction.lag.ms=60000",
        "segment.bytes=2000000000",
    ],
)
def test_unsetting_a_setting_that_protects_records_requires_prune(operator: Operator, setting: str) -> None:
    key, value = setting.split("=")
    operator.apply(f"topics: {{a: {{config: {{{key}: {value}, segment.ms: 600000}}}}}}")

    printed = operator.apply("topics: {a: {config: {preallocate: true}}}")
    assert f"deleted only with --prune: setting {key} of topic a." in printed
    assert sorted(own_settings(operator)) == sorted([setting, "preallocate=true"])

    assert "! Loses data" in operator.apply("topics: {a: }", "--prune")
    assert own_settings(operator) == []


@pytest.mark.parametrize(
    "setting",
    [
        "retention.bytes: 1000000",
        "retention.bytes: -1",
        "cleanup.policy: delete",
        "delete.retention.ms: 1000",
        "max.compaction.lag.ms: 60000",
        "segment.bytes: 2000000",
        "remote.storage.enable: false",
    ],
)
def test_a_setting_whose_default_keeps_as_much_is_unset_without_prune(
    operator: Operator, setting: str
) -> None:
    operator.apply(f"topics: {{a: {{config: {{{setting}}}}}}}")
    assert operator.apply("topics: {a: }").count("\n") == 3
    assert own_settings(operator) == []


@pytest.mark.parametrize(
    "setting", ["retention.ms: 3600000", "retention.ms: 604800000", "cleanup.policy: 'compact,delete'"]
)
def test_unsetting_what_erases_records_on_time_prints_a_warning(operator: Operator, setting: str) -> None:
    operator.apply(f"topics: {{a: {{config: {{{setting}}}}}}}")
    assert "! No retention time is set" in operator.apply("topics: {a: }")
    assert own_settings(operator) == []


def test_choosing_the_default_week_prints_a_warning(operator: Operator) -> None:
    operator.apply("topics: {a: }")
    assert "! Loses data" in operator.apply("topics: {a: {config: {retention.ms: 604800000}}}")


def test_prune_unsets_settings_that_are_only_valid_together(operator: Operator) -> None:
    operator.apply(
        "topics: {a: {config: {cleanup.policy: compact, min.compaction.lag.ms: 9000, retention.ms: -1}}}"
    )
    files = "topics: {a: {config: {max.compaction.lag.ms: 5000}}}"
    assert "min.compaction.lag.ms" in operator.apply(files, code=1)
    operator.apply(files, "--prune")
    assert own_settings(operator) == ["max.compaction.lag.ms=5000"]


@pytest.mark.parametrize(
    ("defaults", "setting", "needs_prune"),
    [
        ({"log_retention_bytes": 5_000_000}, "retention.bytes: -1", True),
        ({"log_retention_hours": 1}, "retention.ms: 86400000", True),
        ({"log_retention_minutes": -1}, "retention.ms: -1", False),
        ({"log_cleanup_policy": "compact"}, "cleanup.policy: delete", True),
    ],
)
def test_the_brokers_defaults_decide_whether_unsetting_loses_data(
    defaults: dict[str, Any],
    setting: str,
    needs_prune: bool,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    with broker(**defaults) as kafka:
        operator = Operator(tmp_path, [kafka.bootstrap], capsys)
        operator.apply(f"topics: {{a: {{config: {{{setting}}}}}}}")
        assert bool(operator.plan("topics: {a: }")["undeclared"]) is needs_prune


def test_equivalent_spellings_of_a_value_do_not_count_as_changes(operator: Operator) -> None:
    config = "{preallocate: False, cleanup.policy: 'compact, delete', min.cleanable.dirty.ratio: .50}"
    files = "topics:\n  no:\n    config: " + config
    operator.apply(files)
    assert not operator.plan(files)["changes"]


@pytest.mark.parametrize(
    ("invalid", "message"),
    [
        ("topic: {b: {}}", "topic is not one of the sections"),
        ("topics: {b: {partition: 1}}", "topics: b: Object contains unknown field `partition`"),
        ("topics: {b: {}, b: {}}", "line 3: The key is repeated"),
        ("topics: {a: {}}", "a is already declared"),
        ("topics: {b: {config: {retention: 1}}}", "topic b: .*Unknown topic config name: retention"),
        ("topics: {b: {replication_factor: 2}}", "topic b: "),
        ("topics: &b {b: *b}", "alias contains itself"),
        ("users: {b: {}}", "needs a password"),
        ("users: {b: {password: !env UNSET_VARIABLE}}", "UNSET_VARIABLE is not set"),
        ("acls: {b: [{allow: read, topic: *}]}", "Put quotes"),
        ("acls: {b: [{allow: write, group: g}]}", "A group only supports the operations"),
        ("quotas: [{ip: 10.0.0.1, producer_byte_rate: 1}]", "quota of ip 10.0.0.1: "),
        ("schemas: {b: {file: schemas/patient.avsc}}", "schema b: "),
    ],
)
def test_an_invalid_file_changes_nothing(operator: Operator, invalid: str, message: str) -> None:
    assert re.search(message, operator.apply(f"topics: {{a: {{}}}}\n---\n{invalid}", code=1))
    assert not operator.plan("topics:")["undeclared"]


def test_an_incompatible_schema_is_rejected_unless_the_file_allows_it(
    operator: Operator, tmp_path: Path
) -> None:
    operator.apply("schemas: {c: {file: schemas/address.avsc}}")
    (tmp_path / "schemas/address.avsc").write_text('"int"')
    assert "It is not compatible" in operator.apply("schemas: {c: {file: schemas/address.avsc}}", code=1)
    assert "Changed schema c." in operator.apply(
        "schemas: {c: {file: schemas/address.avsc, compatibility: NONE}}"
    )


def test_a_permanent_throttle_is_a_setting_like_any_other(operator: Operator) -> None:
    files = "topics: {a: {config: {leader.replication.throttled.replicas: '*'}}}"
    operator.apply(files)
    assert not operator.plan(files)["changes"]


def test_a_user_that_may_be_a_broker_is_deleted_only_when_named_explicitly(operator: Operator) -> None:
    operator.apply(
        "users: {app: &user {password: a, mechanisms: [SCRAM-SHA-256]}, broker: *user}\n"
        "acls: {app: [{allow: read, topic: a}]}"
    )
    assert re.findall(r"user (\w+):", operator.apply("users:", "--prune", code=1)) == ["broker"]
    assert operator.apply("users: {broker: {mechanisms: []}}", "--prune").count("Deleted user") == 2


def test_prune_rejects_an_empty_topic_list(operator: Operator) -> None:
    operator.apply("topics: {a: {}}")
    assert "topic a: The list of topics is empty" in operator.apply("topics:", "--prune", code=1)


def test_an_export_lists_the_topics_that_it_skips(operator: Operator, tmp_path: Path) -> None:
    operator.apply("topics: {ward-changelog: {}}")
    assert run(["export", str(tmp_path / "out"), *operator.options]) == 0
    assert re.search("were skipped.*ward-changelog", operator.output.readouterr().err)


@pytest.fixture
def with_certificates(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Iterator[dict[str, Operator]]:
    """Operators who log in with certificates. Only `node` is a super user. The broker calls CN=bo `bo`."""
    for arguments in (("node", "localhost"), ("node-client",), ("ana",), ("bo",)):
        assert run(["certificates", str(tmp_path), *arguments]) == 0
    with broker(
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        super_users="User:ANONYMOUS;User:node",
        listener_security_protocol_map="PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
        inter_broker_listener_name="PLAINTEXT",
        ssl_keystore_location=f"{tmp_path}/node.pem",
        ssl_truststore_location=f"{tmp_path}/authority.pem",
        ssl_client_auth="required",
        ssl_principal_mapping_rules="RULE:^CN=(node|bo).*$/$1/,DEFAULT",
    ) as kafka:
        yield {
            name.removesuffix("-client"): Operator(
                tmp_path, [kafka.bootstrap, "--command-config", f"{tmp_path}/{name}.properties"], capsys
            )
            for name in ("node-client", "ana", "bo")
        }


def test_unsetting_a_retention_requires_prune_if_the_brokers_defaults_are_hidden(
    with_certificates: dict[str, Operator],
) -> None:
    with_certificates["node"].apply(
        "topics: {a: {config: {retention.ms: 3600000}}}\nacls: {bo: [{allow: all, topic: a}]}"
    )
    assert with_certificates["bo"].plan("topics: {a: }")["undeclared"] == ["setting retention.ms of topic a"]


def test_prune_keeps_the_acls_for_the_certificate_it_authenticates_with(
    with_certificates: dict[str, Operator],
) -> None:
    with_certificates["node"].apply("acls: {CN=ana: [{allow: alter, cluster: true}]}")
    assert with_certificates["ana"].plan("acls:", "--prune")["changes"] == []


def test_prune_refuses_to_delete_acls_that_could_lock_out_the_caller(
    with_certificates: dict[str, Operator],
) -> None:
    with_certificates["node"].apply("acls: {bo: [{allow: alter, cluster: true}]}")
    assert "lock you out" in with_certificates["bo"].apply("acls:", "--prune", code=1)
    assert "Deleted ACLs of User:bo" in with_certificates["node"].apply("acls: {bo: []}", "--prune")


@pytest.mark.parametrize(
    ("section", "permission"), [("acls: {cy: [{allow: read, topic: a}]}", "Alter"), ("", "Delete")]
)
def test_a_missing_permission_is_detected_before_any_change_is_made(
    with_certificates: dict[str, Operator], section: str, permission: str
) -> None:
    rules = "[{allow: describe, cluster: true}, {allow: [create, describe], topic: '*'}]"
    with_certificates["node"].apply(f"topics: {{old: }}\nacls: {{CN=ana: {rules}}}")
    refusal = with_certificates["ana"].apply(f"topics: {{new: }}\n{section}", "--prune", code=1)
    assert f"needs the permission {permission}" in refusal
    assert "ottla acls allow User:" in refusal
    assert "Nothing was changed" in refusal


def test_cluster_alter_permission_is_not_enough_to_delete_topics(
    with_certificates: dict[str, Operator],
) -> None:
    rules = "[{allow: alter, cluster: true}, {allow: [create, describe], topic: '*'}]"
    with_certificates["node"].apply(f"topics: {{old: }}\nacls: {{CN=ana: {rules}}}")
    assert "Nothing was changed" in with_certificates["ana"].apply("topics: {new: }", "--prune", code=1)


def test_the_all_permission_on_the_cluster_lets_prune_delete_topics(
    with_certificates: dict[str, Operator],
) -> None:
    rules = "[{allow: all, cluster: true}, {allow: describe, topic: '*'}]"
    with_certificates["node"].apply(f"topics: {{old: }}\nacls: {{CN=ana: {rules}}}")
    assert "Deleted topic old" in with_certificates["ana"].apply("topics: {new: }", "--prune")
