"""Tests that the rendered Helm chart follows Helm's conventions and docs/operations/kubernetes.md."""

import json
import shlex
import shutil
import sys
from collections.abc import Iterator
from fnmatch import fnmatch
from itertools import permutations
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.docs.deployment import shell
from tests.docs.release import waves_of_argo_cd, write_parent_chart
from tests.support.paths import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.needs("helm")]

_CHART = ROOT / "deploy/helm"
_GROUPS = ("controller", "broker", "connect", "registry", "console", "backup", "admin")
_ALL_GROUPS = (
    "--set connect.replicas=1,registry.replicas=1,console.replicas=1,backup.url=s3://bucket,backup.secret=key"
)
_ALL_OBJECTS = (
    f"{_ALL_GROUPS} --set external.type=LoadBalancer,external.host=k.example"
    ",metrics.podMonitor=true,secrets.issuerRef.name=hospital"
)
_POINT = "2026-03-01T14:29:57.120Z"
_NEW_STORE = {"url": "/backups/second", "secret": "new-key", "claim": "new"}
_OLD_STORE: dict[str, Any] = {"url": "/backups/first", "secret": "old-key", "claim": "old"}
_KUBERNETES_WITH_BROKEN_SIDECARS = """
PODS, EVENTS, STATEFUL_SETS = "pods", "events", "sets"
deleted = set()

def call(method, path, patch=None):
    if method == "PATCH":
        print("refresh", path, flush=True)
    if method == "DELETE":
        deleted.add(path)
    if path == "sets/kafka-controller":
        return None
    is_new = path in deleted
    sorted_by_name = [
        {"name": "agent", "started": is_new, "ready": is_new},
        {"name": "broker", "started": True, "ready": True},
    ]
    labels = {"controller-revision-hash": "new" if is_new else "old"}
    status = {"observedGeneration": 1, "updateRevision": "new", "phase": "Running"}
    found = {
        "metadata": {"generation": 1, "labels": labels, "annotations": {}},
        "spec": {"replicas": 3},
        "status": status | {"containerStatuses": sorted_by_name},
    }
    return {"items": [found]} if "?" in path else found
"""
Objects = dict[tuple[str, str], Any]
"""Rendered objects by kind and name."""


def template(options: str, *, succeeds: bool = True) -> str:
    command = f"helm template kafka deploy/helm --set image=ottla,secrets.create=false {options}"
    return shell(command, ROOT, succeeds=succeeds)


def render(options: str = _ALL_OBJECTS, **values: Any) -> Objects:
    for name, value in values.items():
        options += " --set-json " + shlex.quote(f"{name}={json.dumps(value)}")
    objects = filter(None, yaml.safe_load_all(template(options)))
    return {(found["kind"], found["metadata"]["name"]): found for found in objects}


def pods(objects: Objects) -> dict[str, Any]:
    """Return each pod or template of pods, by the name of its object without `kafka-`."""
    return {
        name.removeprefix("kafka-"): found.get("spec", {}).get("template", found)
        for (kind, name), found in objects.items()
        if kind in {"StatefulSet", "Deployment", "Job", "Pod"}
    }


def variables(pod: Any) -> dict[str, str]:
    return {variable["name"]: variable.get("value") for variable in pod["spec"]["containers"][0]["env"]}


def requirements(pod: Any) -> Iterator[tuple[str, str]]:
    """Yield the kind and the name of each object without which the pod can't start."""
    yield "ServiceAccount", pod["spec"]["serviceAccountName"]
    for volume in pod["spec"]["volumes"]:
        for source in volume.get("projected", {}).get("sources", [volume]):
            for key, kind in {"configMap": "ConfigMap", "secret": "Secret"}.items():
                if key in source and not source[key].get("optional"):
                    yield kind, source[key]["name"]


@pytest.mark.parametrize(
    "value",
    [
        "brokers.replicas=4",
        "broker.replicas=2",
        "controller.replicas=4",
        "external.type=NodePort",
        "broker.replica=4",
        "backup.url=/backups/without-claim",
        "restore.url=s3://without/time",
        "restore.url=s3://both,restore.follow=true,restore.at=2026-03-01T14:29:57.120Z,restore.brokers=3",
        "pods.replicas=4",
        "backup=null",
        "broker.storage=null",
        "broker.env.NAME=value",
        "broker.serviceAccount.name=existing,broker.serviceAccount.annotations.would-be=ignored",
    ],
)
def test_the_schema_rejects_invalid_values(value: str) -> None:
    assert "schema" in template(f"--set {value}", succeeds=False)


def test_rendering_is_deterministic() -> None:
    assert template(_ALL_OBJECTS) == template(_ALL_OBJECTS)


def test_creating_secrets_without_a_cluster_fails_and_says_what_to_set() -> None:
    assert "Set secrets.create=false" in template("--set secrets.create=true", succeeds=False)


def test_the_first_argo_cd_hook_depends_only_on_earlier_sync_waves() -> None:
    extras = "--set 'admin.volumes[0].name=own,admin.volumes[0].configMap.name=own'"
    accounts, (job,), *_ = waves_of_argo_cd(template(extras))
    existing = {(found["kind"], found["metadata"]["name"]) for found in accounts}
    assert set(requirements(job["spec"]["template"])) <= existing
    assert {kind for kind, _ in existing} >= {"Role", "RoleBinding"}


@pytest.mark.parametrize("wave", ["-5", "5"])
def test_argo_cd_restarts_the_nodes_in_the_wave_that_changes_them(wave: str) -> None:
    key = "argocd.argoproj.io/sync-wave"
    objects = render(commonAnnotations={key: wave})
    assert objects["StatefulSet", "kafka-broker"]["metadata"]["annotations"][key] == wave
    assert objects["Job", "kafka-post-upgrade"]["metadata"]["annotations"][key] == wave


def restart_nodes(directory: Path) -> list[str]:
    """Run the hook for three outdated brokers with broken sidecars, and return what it does."""
    shutil.copytree(_CHART / "files", directory, dirs_exist_ok=True)
    (directory / "kubernetes_api.py").write_text(_KUBERNETES_WITH_BROKEN_SIDECARS)
    for command in ("ottla", "ottla-admin"):
        (directory / command).write_text("#!/bin/sh\necho $1 $2\n")
        (directory / command).chmod(0o755)
    options = "--timeout=9 --pending=9 --accept-outage=false --selector=all --domain=test"
    command = f"POD=hook PATH=$PWD:$PATH '{sys.executable}' restart_nodes.py kafka {options}"
    return shell(command, directory).splitlines()


def test_an_upgrade_refreshes_secrets_on_all_nodes_before_logging_in_to_each(tmp_path: Path) -> None:
    assert restart_nodes(tmp_path)[:6] == [
        *(f"refresh pods/kafka-broker-{index}" for index in range(3)),
        *(f"health kafka-broker-{index}.kafka-broker.test:9091" for index in range(3)),
    ]


def test_an_upgrade_checks_that_a_broker_with_a_broken_sidecar_is_safe_to_restart(tmp_path: Path) -> None:
    assert restart_nodes(tmp_path)[6:-1] == [
        line
        for index in range(3)
        for line in (f"may-stop {index}", f"Restarting kafka-broker-{index}.", "check-writes")
    ]


def test_a_numeric_namespace_stays_a_string() -> None:
    subjects = [subject for found in render("-n 2024").values() for subject in found.get("subjects", [])]
    assert {subject["namespace"] for subject in subjects} == {"2024"}


@pytest.mark.parametrize(
    "name", ["pods", "config", "commonLabels", "commonAnnotations", "external.annotations"]
)
def test_null_means_an_empty_map(name: str) -> None:
    assert template(f"{_ALL_OBJECTS} --set {name}=null") == template(_ALL_OBJECTS)


def test_a_numeric_storage_class_stays_a_string() -> None:
    brokers = render("--set-string broker.storage.className=2024")["StatefulSet", "kafka-broker"]
    assert brokers["spec"]["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "2024"


def test_a_parent_chart_can_enable_and_disable_the_chart(tmp_path: Path) -> None:
    write_parent_chart(tmp_path, {"image": "ottla", "secrets": {"create": False}})
    assert "kafka-broker" in shell("helm template kafka . --set global.site=north", tmp_path)
    assert not shell("helm template kafka . --set ottla.enabled=false", tmp_path).strip()


def test_every_object_carries_the_standard_and_common_labels() -> None:
    objects = render(commonLabels={"team": "data"}, commonAnnotations={"owner": "ana"})
    standard = {f"app.kubernetes.io/{name}" for name in ("name", "instance", "version", "managed-by")}
    for found in objects.values():
        assert set(found["metadata"]["labels"]) >= {*standard, "helm.sh/chart"}
    for found in [*objects.values(), *pods(objects).values()]:
        assert found["metadata"]["labels"]["team"] == "data"
        assert found["metadata"]["annotations"]["owner"] == "ana"


def test_name_overrides_apply_everywhere() -> None:
    rendered = template(f"{_ALL_OBJECTS} --set nameOverride=log,fullnameOverride=events")
    assert "kafka-" not in rendered
    assert 'app.kubernetes.io/name":"ottla' not in rendered


def test_shared_pod_values_apply_to_every_pod() -> None:
    common = {"priorityClassName": "high", "tolerations": [{"key": "kafka"}], "nodeSelector": {"disk": "ssd"}}
    for pod in pods(render(pods=common | {"podLabels": {"a": "b"}}, imagePullPolicy="Always")).values():
        assert {key: pod["spec"][key] for key in common} == common
        assert pod["metadata"]["labels"]["a"] == "b"
        assert pod["spec"]["containers"][0]["imagePullPolicy"] == "Always"


@pytest.mark.parametrize("group", _GROUPS)
def test_extras_apply_only_to_pods_in_their_group(group: str) -> None:
    extras: dict[str, Any] = {
        "env": [{"name": "EXTRA", "value": "extra"}],
        "envFrom": [{"secretRef": {"name": "extra"}}],
        "volumes": [{"name": "extra", "emptyDir": {}}],
        "volumeMounts": [{"name": "extra", "mountPath": "/extra"}],
        "initContainers": [{"name": "extra-init", "image": "tool"}],
        "extraContainers": [{"name": "extra", "image": "tool"}],
    }
    rendered = pods(render(**{f"{group}.{key}": value for key, value in extras.items()}))
    spec = rendered.pop(group)["spec"]
    main, *others = spec["containers"]
    found = spec | main | {"extraContainers": others}
    assert all(value in found[key] for key, (value,) in extras.items())
    assert "extra" not in json.dumps(rendered)


@pytest.mark.parametrize("name", ["secrets", "tmp", "scripts"])
def test_a_user_volume_with_a_common_name_does_not_collide_with_chart_volumes(name: str) -> None:
    for pod in pods(render(pods={"volumes": [{"name": name, "emptyDir": {}}]})).values():
        names = [volume["name"] for volume in pod["spec"]["volumes"]]
        assert len(names) == len(set(names))


@pytest.mark.parametrize("name", ["data", "ottla-secrets"])
def test_a_volume_name_reserved_by_the_chart_is_rejected(name: str) -> None:
    assert f"Rename the volume {name}" in template(f"--set 'broker.volumes[0].name={name}'", succeeds=False)


def test_settings_apply_to_all_nodes_and_can_be_overridden_per_group() -> None:
    rendered = pods(
        render(config={"log.retention.ms": 604800000}, broker={"config": {"log.retention.ms": 1}})
    )
    assert variables(rendered["controller"])["KAFKA_LOG_RETENTION_MS"] == "604800000"
    assert variables(rendered["broker"])["KAFKA_LOG_RETENTION_MS"] == "1"


def test_connect_can_use_a_custom_image() -> None:
    rendered = pods(render(f"{_ALL_GROUPS} --set connect.image=connectors"))
    assert [name for name, pod in rendered.items() if pod["spec"]["containers"][0]["image"] != "ottla"] == [
        "connect"
    ]


def test_service_accounts_can_be_reused_or_annotated() -> None:
    objects = render(
        f"{_ALL_GROUPS} --set broker.serviceAccount.name=own,backup.serviceAccount.annotations.role=s3"
    )
    assert pods(objects)["broker"]["spec"]["serviceAccountName"] == "own"
    assert ("ServiceAccount", "kafka-broker") not in objects
    (binding,) = [found for (kind, _), found in objects.items() if kind == "ClusterRoleBinding"]
    assert binding["subjects"][0]["name"] == "own"
    assert objects["ServiceAccount", "kafka-backup"]["metadata"]["annotations"] == {"role": "s3"}


def test_an_annotated_group_uses_its_own_service_account_instead_of_the_shared_one() -> None:
    objects = render(
        f"{_ALL_GROUPS} --set pods.serviceAccount.name=own,backup.serviceAccount.annotations.role=s3"
    )
    assert pods(objects)["broker"]["spec"]["serviceAccountName"] == "own"
    assert pods(objects)["backup"]["spec"]["serviceAccountName"] == "kafka-backup"
    assert objects["ServiceAccount", "kafka-backup"]["metadata"]["annotations"] == {"role": "s3"}


def open_ports(objects: Objects) -> set[int]:
    """Return the ports that a policy opens to every pod."""
    policies = [found["spec"] for (kind, _), found in objects.items() if kind == "NetworkPolicy"]
    assert len(policies) == len(_GROUPS)
    rules = [rule for policy in policies for rule in policy.get("ingress", []) if not rule.get("from")]
    return {port["port"] for rule in rules for port in rule["ports"]}


def test_only_client_ports_are_open_to_every_pod() -> None:
    assert open_ports(render(networkPolicy={"metrics": []})) == {9092, 9094, 8081, 8083, 9021}


def test_no_port_is_open_to_every_pod_if_the_clients_are_listed() -> None:
    assert not open_ports(render(networkPolicy={"clients": [{"ipBlock": {"cidr": "10.0.0.0/8"}}]}))


def test_certificates_are_not_valid_for_hostnames_in_other_groups() -> None:
    objects = render()
    names = [objects["Certificate", f"kafka-{group}"]["spec"].get("dnsNames", []) for group in _GROUPS]
    for own, others in permutations(names, 2):
        assert not [name for name in others for pattern in own if fnmatch(name, pattern)]


def test_a_ca_bundle_replaces_the_per_certificate_ca() -> None:
    for pod in pods(render(f"{_ALL_GROUPS} --set secrets.trust=bundle")).values():
        (volume,) = [volume for volume in pod["spec"]["volumes"] if volume["name"] == "ottla-secrets"]
        (source,) = [source for source in volume["projected"]["sources"] if "ca.crt" in json.dumps(source)]
        assert source["configMap"]["name"] == "bundle"


def test_a_connector_port_is_open_in_the_container_service_and_network_policy() -> None:
    objects = render(f"{_ALL_GROUPS} --set connect.ports.hl7=2575")
    assert {"name": "hl7", "containerPort": 2575} in pods(objects)["connect"]["spec"]["containers"][0][
        "ports"
    ]
    assert {"name": "hl7", "port": 2575} in objects["Service", "kafka-connect"]["spec"]["ports"]
    assert 2575 in open_ports(objects)


def test_nodes_and_services_have_disruption_budgets() -> None:
    budgets = {name for kind, name in render() if kind == "PodDisruptionBudget"}
    assert budgets == {f"kafka-{group}" for group in _GROUPS[:5]}


def test_load_balancers_accept_source_ranges() -> None:
    objects = render(f"{_ALL_OBJECTS} --set 'external.loadBalancerSourceRanges={{10.0.0.0/8}}'")
    assert objects["Service", "kafka-external-0"]["spec"]["loadBalancerSourceRanges"] == ["10.0.0.0/8"]


def test_the_certificate_duration_is_configurable() -> None:
    assert (
        render(f"{_ALL_OBJECTS},secrets.duration=720h")["Certificate", "kafka-broker"]["spec"]["duration"]
        == "720h"
    )


def test_a_development_cluster_has_one_node() -> None:
    objects = render("--set development=true")
    assert [found["spec"]["replicas"] for (kind, _), found in objects.items() if kind == "StatefulSet"] == [1]
    assert variables(pods(objects)["broker"])["KAFKA_PROCESS_ROLES"] == "broker,controller"


def test_connect_topics_are_unreplicated_only_in_a_development_cluster() -> None:
    one_copy = {f"--override={kind}.storage.replication.factor=1" for kind in ("config", "offset", "status")}
    for development, expected in [(True, one_copy), (False, set())]:
        (worker,) = pods(render(development=development))["connect"]["spec"]["containers"]
        assert one_copy & set(worker["args"]) == expected


def test_a_standby_runs_only_nodes_and_the_admin_pod() -> None:
    objects = render(restore={"follow": True, "url": "s3://old", "brokers": 3})
    assert set(pods(objects)) == {"controller", "broker", "admin", "pre-upgrade", "post-upgrade"}
    assert variables(pods(objects)["broker"])["OTTLA_RESTORE_FOLLOW"] == "true"


def backup_access(pod: Any) -> tuple[str, str, bool] | None:
    """Return the Secret and the claim of the pod's backup store, and whether the pod can write to it."""
    container = pod["spec"]["containers"][0]
    mounts = {mount["name"]: mount for mount in container["volumeMounts"]}
    volumes = {volume["name"]: volume for volume in pod["spec"]["volumes"]}
    if "ottla-backups" not in mounts:
        return None

    secret = container["envFrom"][-1]["secretRef"]["name"]
    claim = volumes["ottla-backups"]["persistentVolumeClaim"]["claimName"]
    return secret, claim, not mounts["ottla-backups"]["readOnly"]


def test_the_kubelet_can_change_backup_ownership_only_if_the_release_owns_the_backup() -> None:
    def is_read_only(restore: dict[str, Any]) -> bool:
        admin = pods(render(backup=_NEW_STORE, restore=restore | {"brokers": 3}))["admin"]
        volumes = {volume["name"]: volume for volume in admin["spec"]["volumes"]}
        return bool(volumes["ottla-backups"]["persistentVolumeClaim"]["readOnly"])

    assert not is_read_only(restore={})
    assert is_read_only(restore=_OLD_STORE | {"follow": True})


@pytest.mark.parametrize(
    ("restore", "expected"),
    [
        pytest.param({}, ("new-key", "new", False), id="first site"),
        pytest.param(_OLD_STORE | {"follow": True}, ("old-key", "old", False), id="standby"),
        pytest.param(_OLD_STORE | {"at": _POINT}, ("old-key", "old", True), id="recovery"),
        pytest.param({"at": _POINT}, ("new-key", "new", False), id="after the recovery"),
    ],
)
def test_the_admin_pod_can_write_only_to_the_old_backup_and_only_during_recovery(
    restore: dict[str, Any], expected: tuple[str, str, bool]
) -> None:
    rendered = pods(render("", backup=_NEW_STORE, restore=restore | {"brokers": 3}))
    assert backup_access(rendered["admin"]) == expected
    assert backup_access(rendered["broker"]) in (None, ("old-key", "old", False))


def test_the_readme_documents_every_value() -> None:
    readme = (_CHART / "README.md").read_text()
    schema = json.loads((_CHART / "values.schema.json").read_text())
    defaults = yaml.safe_load((_CHART / "values.yaml").read_text())
    group_values = schema["definitions"]["placementNames"]["enum"]
    names = list(group_values)
    for name in schema["properties"]:
        has_fields = isinstance(defaults.get(name), dict) and not name.endswith("SecurityContext")
        fields = set(defaults[name]) - set(group_values) if has_fields else ()
        names += [f"{name}.{field}" for field in fields] or [name]
    assert not [name for name in names if f"`{name}`" not in readme]


def test_load_balancers_and_prometheus_operator_objects_are_rendered() -> None:
    alerts = ROOT / "deploy/monitoring/alerts.yml"
    objects = render(f"{_ALL_OBJECTS} --set-file metrics.rules='{alerts}'")
    assert objects["Service", "kafka-external-2"]["spec"]["type"] == "LoadBalancer"
    assert objects["PrometheusRule", "kafka-metrics"]["spec"] == yaml.safe_load(alerts.read_text())
    targets = objects["PodMonitor", "kafka-metrics"]["spec"]["podMetricsEndpoints"]
    assert [target["port"] for target in targets] == ["metrics", "connect", "console", "registry"]
