"""Tests that the procedures in docs/operations/kubernetes.md preserve all of a running application's
records."""

import json
import os
import shutil
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from ottla.client import AuthenticationFailed
from ottla.client.blocking import Admin
from tests.docs import history, recovery
from tests.docs.deployment import BACKUP_KEY, DECLARATIONS, Load, next_restore_point, shell
from tests.docs.engine import KUBERNETES
from tests.docs.release import NODES, Release, waves_of_argo_cd, write_parent_chart
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.needs("helm")]

_PAGE = ROOT / "docs/operations/kubernetes.md"
_ADMIN = "kubectl exec -i deploy/kafka-admin -- ottla-admin"
_UPGRADE = "helm upgrade kafka deploy/helm --values values.yaml"
_USERS = ("admin", "connect", "registry", "console", "prometheus")
_STORE = {"url": "/backups/first", "secret": "kafka-backup", "claim": "backups"}
_CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}  # all pods share one machine
"""
_CREATE_OWN_SECRETS = """
kubectl create secret generic kafka-passwords \\
  --from-literal={admin,connect,registry,console,prometheus}=secret1
openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt \\
  -subj /CN=issuer -addext keyUsage=keyCertSign
"""
_ISSUE_CERTIFICATES = """
namespace=$(kubectl config view --minify -o jsonpath='{..namespace}')
for role in broker admin; do
  openssl req -x509 -CA ca.crt -CAkey ca.key -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt \\
    -subj /CN=$role -addext basicConstraints=CA:false \\
    -addext "subjectAltName=DNS:*.kafka-$role.$namespace.svc.cluster.local"
  kubectl create secret generic kafka-$role-tls --type kubernetes.io/tls \\
    --from-file={tls.key,tls.crt,ca.crt} --dry-run=client -o yaml | kubectl apply -f -
done
"""


@pytest.fixture
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Release]:
    """A release in a new namespace that enforces the policy `restricted`."""
    namespace = f"ottla-test-{os.getpid()}"
    shell(f"umask 077; kubectl --kubeconfig '{KUBERNETES}' config view --flatten > {tmp_path}/config", ROOT)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    for variable in [
        name for name in os.environ if name.startswith("HELM_")
    ]:  # they could name a real cluster
        monkeypatch.delenv(variable)
    release = Release(tmp_path)
    release.run(f"""
        kubectl create namespace {namespace}
        kubectl label namespace {namespace} pod-security.kubernetes.io/enforce=restricted
        kubectl config set-context --current --namespace {namespace}
    """)
    yield release
    release.run(f"""
        kubectl get pods,events > objects.log || true
        kubectl logs -l app.kubernetes.io/name=ottla --prefix --tail=300 --ignore-errors > pods.log || true
        helm uninstall kafka --ignore-not-found
        kubectl delete namespace {namespace}
    """)


@pytest.mark.alone
@pytest.mark.needs("kubernetes")
def test_no_procedure_loses_or_duplicates_a_record(release: Release) -> None:
    release.follow("Install")
    release.follow("Add an application")
    add_connector_and_backup(release)
    load = Load(f"{release.host}:30090,{release.host}:30091", release.directory / "ca.crt")
    with load.running():
        upgrade_with_obstacles(release)
        load.expect_progress()
        pods = release.node_pods()
        release.follow("Add a broker")
        assert load.brokers_with_replicas() == {0, 1, 2, 3}
        assert "not decommissioned: 3" in release.follow(
            "Rolling upgrade", succeeds=False
        )  # to three brokers
        assert len(release.node_pods()) == 7
        release.follow("Remove a broker")
        assert load.brokers_with_replicas() == {0, 1, 2}
        assert release.node_pods() == pods
        load.expect_no_outage()
        release.delete_all_pods()
        release.run(f"kubectl wait --for=condition=Ready {NODES} --timeout=10m")
    destroy_and_restore(release)
    load.expect_all_records()


@pytest.mark.alone
@pytest.mark.needs("kubernetes")
def test_a_drill_leaves_production_alone_and_a_recovery_replaces_it(release: Release) -> None:
    release.follow("Install")
    release.follow("Add an application")
    add_connector_and_backup(release)
    load = Load(f"{release.host}:30090", release.directory / "ca.crt")

    with recovery.running_pager(release.host) as pager:
        (release.directory / "cluster/pager.yaml").write_text(pager.declarations)
        release.follow("Apply files")
        pager.expect_delivery(release.run, _ADMIN, "before-the-drill")
        with load.running():
            follow_drill(release, pager)

        point = destroy(release)  # needs a restore point from after the drill
        release.values["restore"] = _STORE | {"at": point, "brokers": 3}
        release.follow("Install")
        recovery.finish_recovery(release.run, _PAGE)
        assert not recovery.has_restore_points(release.run, _ADMIN, recovery.OLD_URL)
        pager.expect_delivery(release.run, _ADMIN, "after-the-recovery")
        assert "from-the-drill" not in pager.received

    release.values["restore"] = {"at": point, "brokers": 3}
    release.follow("Rolling upgrade")
    release.run("kubectl rollout status deploy/kafka-admin --timeout=10m")
    assert recovery.has_restore_points(release.run, _ADMIN, recovery.NEW_URL)
    load.expect_all_records()


def follow_drill(release: Release, pager: recovery.Pager) -> None:
    """Run the drill in production's own Kubernetes cluster."""
    namespace = f"ottla-drill-{os.getpid()}"
    point = next_restore_point(release.run, _ADMIN)
    create, restore, verify, delete = recovery.drill_steps("Drill on Kubernetes", namespace, point)
    pods = release.node_pods()

    files = shutil.copytree(ROOT / "deploy/drill", release.directory / "deploy/drill")
    (files / "drill.env").write_text(BACKUP_KEY)
    values = recovery.drill_values()
    values["image"] = "ottla"
    values["broker"] |= release.values["broker"]
    values["restore"] |= {"at": point, "url": recovery.OLD_URL, "claim": "backups"}
    (release.directory / "drill.yaml").write_text(yaml.safe_dump(values))

    try:
        release.run(create)
        share_backup_volume(release, namespace)
        release.run(restore)
        recovery.expect_restored_state(release.run(verify))

        workloads = release.run(f"kubectl -n {namespace} get statefulsets,deployments -o name").split()
        assert {name.rpartition("-")[2] for name in workloads} == {"controller", "broker", "admin"}
        admin = f"kubectl -n {namespace} exec -i deploy/drill-admin -- ottla-admin"
        hand_over = f"{admin} backup hand-over {recovery.OLD_URL} --yes"
        assert "Read-only file system" in release.run(hand_over, succeeds=False)
        recovery.expect_production_is_unaffected(release.run, _ADMIN, pager, admin)
    finally:
        release.run(f"{delete}kubectl delete persistentvolume {namespace} --ignore-not-found")

    assert release.node_pods() == pods


def share_backup_volume(release: Release, namespace: str) -> None:
    """Give a namespace a claim on a second volume, which has the same files as the backup's."""
    name = release.run("kubectl get pvc backups -o jsonpath='{.spec.volumeName}'")
    spec = json.loads(release.run(f"kubectl get persistentvolume {name} -o json"))["spec"]
    spec |= {
        "claimRef": {"namespace": namespace, "name": "backups"},
        "persistentVolumeReclaimPolicy": "Retain",
        "storageClassName": "",
    }
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": namespace}, "spec": spec}

    claim = yaml.safe_load(_CLAIM)
    claim["metadata"]["namespace"] = namespace
    claim["spec"] |= {"storageClassName": "", "volumeName": namespace}

    (release.directory / "shared.yaml").write_text(yaml.safe_dump_all([volume, claim]))
    release.run("kubectl create -f shared.yaml")


@pytest.mark.alone
@pytest.mark.needs("kubernetes")
def test_a_broker_with_a_new_disk_serves_the_history_from_s3(release: Release) -> None:
    def admin(command: str) -> str:
        return release.run(f"{_ADMIN} {command}")

    def list_logs() -> str:
        return release.run("kubectl exec kafka-broker-0 -- sh -c 'ls /var/lib/kafka/data/logs/vitals-?'")

    for service in ("connect", "registry", "console"):
        del release.values[service]
    release.follow("Install")
    release.follow("Add an application")
    load = Load(f"{release.host}:30090", release.directory / "ca.crt")
    with history.s3_store(_PAGE, release.directory, release.host) as store, load.running():
        (release.directory / "tiering.env").write_text(store.variables)
        for key, values in yaml.safe_load(store.settings).items():
            release.values[key] |= values
        release.follow("Tiered storage in S3")
        history.move_history_to_the_store(admin, list_logs)
        release.follow("Replace a disk")
        history.expect_leader_without_history(admin, 0, list_logs)


@pytest.mark.alone
@pytest.mark.needs("kubernetes")
def test_a_promoted_standby_has_all_records(release: Release) -> None:
    release.follow("Install")
    release.follow("Add an application")
    add_connector_and_backup(release)
    load = Load(f"{release.host}:30090", release.directory / "ca.crt")
    with load.running():
        pass
    destroy(release)
    release.values["restore"] = _STORE | {"follow": True, "brokers": 3}
    release.follow("Install")
    release.run(f"kubectl wait --for=condition=Ready {NODES} --timeout=10m")
    listed = release.run("kubectl exec kafka-broker-0 -- ottla standby list --dir /var/lib/kafka/data/logs")
    point = listed.split()[-1]
    release.values["restore"] = _STORE | {"at": point, "brokers": 3}
    release.follow("Rolling upgrade")
    recovery.finish_recovery(release.run, _PAGE)
    load.expect_all_records()


@pytest.mark.alone
@pytest.mark.needs("kubernetes")
def test_every_secret_can_be_rotated_under_load_and_stays_rotated(release: Release) -> None:
    release.follow("Install")
    release.follow("Add an application")
    add_connector_and_backup(release)
    old_passwords = {user: release.secret("kafka-passwords", user) for user in _USERS}
    save_certificate(release, "old-admin.pem")

    # librdkafka reads its authorities only once, so the application restarts when it gets the next one.
    load = Load(f"{release.host}:30090,{release.host}:30091", release.directory / "ca.crt")
    with load.running():
        release.follow("Rotate a password")
        renew_certificates(release)
        change_backup_key(release)
        skipped = release.run(f"{_UPGRADE} --set 'secrets.authorities={{second}}'", succeeds=False)
        assert "First upgrade with secrets.authorities: [first, second]" in skipped
        release.follow("Prepare a new CA")
    with load.running():
        release.follow("Rotate the CA")
        load.expect_no_outage()
        expect_only_new_secrets(release, old_passwords)
        release.delete_all_pods()
        release.run(f"kubectl wait --for=condition=Ready {NODES} --timeout=10m")
        release.run("kubectl wait --for=condition=Available deploy --all --timeout=10m")
    release.run("kubectl wait --for=condition=Ready pod/kafka-connect-0 --timeout=10m")
    expect_only_new_secrets(release, old_passwords)
    # The sink's group rebalances until the session of the deleted pod has timed out.
    status = f"{_ADMIN} connect show && echo healthy || true"
    wait_until(
        lambda: {"archive", "healthy"} <= set(release.run(status).split()), timeout_s=120, interval_s=5
    )
    assert "key" in release.run(f"{_ADMIN} backup verify /backups/first", succeeds=False)
    with_old_key = _ADMIN.replace("-- ", f"-- env {BACKUP_KEY.strip()} ")
    release.run(f"{with_old_key} backup verify /backups/first")


@pytest.mark.alone
@pytest.mark.needs("kubernetes")
def test_argo_cd_installs_and_upgrades_the_chart_with_externally_managed_secrets(release: Release) -> None:
    def waves(options: str = "") -> list[list[Any]]:
        values = "image=ottla,development=true,secrets.create=false"
        return waves_of_argo_cd(release.run(f"helm template kafka deploy/helm --set {values} {options}"))

    *early_waves, last_wave = waves()
    for wave in early_waves:
        release.apply_wave(wave)
    release.run(_CREATE_OWN_SECRETS + _ISSUE_CERTIFICATES)
    release.apply_wave(last_wave)
    release.run("kubectl rollout status deploy/kafka-admin --timeout=10m")

    pods = release.node_pods()
    for wave in waves("--set-json 'config={\"num.partitions\": 7}'"):
        release.apply_wave(wave)
    assert not release.node_pods() & pods

    release.run(_ISSUE_CERTIFICATES)
    script = "import ssl; print(ssl.get_server_certificate(('kafka-bootstrap', 9092)))"
    wait_until(
        lambda: (
            release.secret("kafka-broker-tls", "tls.crt")
            in release.run(f'kubectl exec deploy/kafka-admin -- python3 -c "{script}"')
        ),
        "the renewed certificate",
        timeout_s=180,
        interval_s=5,
    )
    release.run(f"{_ADMIN} topics create vitals")


@pytest.mark.alone
@pytest.mark.needs("kubernetes")
def test_the_chart_installs_as_a_dependency_and_explains_why_it_stops_a_bad_upgrade(release: Release) -> None:
    values = {"image": "ottla", "development": True, "fullnameOverride": "events"}
    write_parent_chart(release.directory / "hospital", values)
    release.run("helm install kafka hospital --wait --timeout 10m; helm test kafka")

    pods = release.node_pods()
    upgrade = "helm upgrade kafka hospital --timeout 1h --set ottla.upgrade.pendingSeconds=10"
    renamed = release.run(f"{upgrade},ottla.fullnameOverride=other", succeeds=False)
    assert "Set fullnameOverride to events" in renamed
    own_secrets = release.run(f"{upgrade},ottla.secrets.create=false", succeeds=False)
    assert "Restore secrets.create" in own_secrets
    wrong_image = release.run(f"{upgrade},ottla.image=ottla:typo", succeeds=False)
    assert "Failed to pull image" in wrong_image
    assert release.node_pods() == pods
    unschedulable = release.run(f"{upgrade},ottla.broker.nodeSelector.disk=none", succeeds=False)
    assert "didn't match Pod's node affinity/selector" in unschedulable
    release.run("helm rollback kafka 1 --timeout 10m; helm test kafka")


def renew_certificates(release: Release) -> None:
    pods = release.node_pods()
    certificate = ssl.get_server_certificate((release.host, 30090))
    release.follow("Renew the certificates")
    release.values["secrets"] = {"renewal": 1}
    wait_until(lambda: ssl.get_server_certificate((release.host, 30090)) != certificate, interval_s=1)
    save_certificate(release, "old-admin.pem")  # the change of the authority revokes this one
    assert release.node_pods() == pods


def change_backup_key(release: Release) -> None:
    (release.directory / "backup.env").write_text("OTTLA_BACKUP_KEY=the-second-key-of-the-test\n")
    release.values["backup"] = _STORE | {"url": "/backups/second", "secret": "kafka-backup-2"}
    release.follow("Rotate the backup key")


def expect_only_new_secrets(release: Release, old_passwords: dict[str, str]) -> None:
    for user, old_password in old_passwords.items():
        assert accepts_password(release, user, release.secret("kafka-passwords", user))
        assert not accepts_password(release, user, old_password)
    expect_only_the_new_certificate_logs_in(release)


def save_certificate(release: Release, file: str) -> None:
    key_pair = "".join(release.secret("kafka-admin-tls", key) for key in ("tls.key", "tls.crt"))
    (release.directory / file).write_text(key_pair)


def expect_only_the_new_certificate_logs_in(release: Release) -> None:
    save_certificate(release, "new-admin.pem")
    broker = release.run("kubectl exec deploy/kafka-admin -- printenv OTTLA_BROKERS").split(",")[0]
    for node in (broker, broker.replace("kafka-broker", "kafka-controller").replace(":9091", ":9093")):
        log_in = f"""kubectl exec -i deploy/kafka-admin -- sh -ec '
            cat > /tmp/key.pem
            sed "s|keystore.location=.*|keystore.location=/tmp/key.pem|" \\
                /etc/kafka/production/admin.properties > /tmp/old
            ottla health {node} --command-config /tmp/old'"""
        release.run(f"{log_in} < new-admin.pem")
        assert "unhealthy" in release.run(f"{log_in} < old-admin.pem", succeeds=False)


def accepts_password(release: Release, user: str, password: str) -> bool:
    try:
        with Admin(
            bootstrap_servers=f"{release.host}:30090",
            security_protocol="SASL_SSL",
            ssl_truststore_location=str(release.directory / "ca.crt"),
            sasl_mechanism="SCRAM-SHA-512",
            sasl_username=user,
            sasl_password=password,
        ) as admin:
            admin.list_topics()
    except AuthenticationFailed:
        return False
    return True


def add_connector_and_backup(release: Release) -> None:
    files = shutil.copytree(ROOT / "deploy/production/cluster", release.directory / "cluster")
    (files / "lab.yaml").write_text(DECLARATIONS)
    assert "archive" in release.follow("Apply files")
    pods = release.node_pods()
    (release.directory / "backup.env").write_text(BACKUP_KEY)
    release.run(f"echo '{_CLAIM}' | kubectl create -f -")
    release.values["backup"] = _STORE
    release.follow("Back up")
    assert release.node_pods() == pods


def destroy(release: Release) -> str:
    """Delete the cluster, and return its last restore point."""
    release.run("kubectl wait --for=condition=Available deploy/kafka-admin --timeout=10m")
    point = next_restore_point(release.run, _ADMIN)
    release.values["backup"] = _STORE | {"url": "/backups/second"}
    release.run("""
        helm uninstall kafka
        kubectl delete pods --all --grace-period=1
        kubectl delete pvc -l app.kubernetes.io/instance=kafka
    """)
    return point


def destroy_and_restore(release: Release) -> None:
    release.values["restore"] = _STORE | {"at": destroy(release), "brokers": 3}
    release.follow("Install")
    assert "archive" in release.run(f"{_ADMIN} connect show")
    release.follow("Replace a disk")
    release.run(f"{_ADMIN} may-stop 1 --wait --timeout 600")
    assert "joins it with empty directories" in release.run("kubectl logs kafka-broker-0")


def upgrade_with_obstacles(release: Release) -> None:
    """A bad setting costs one node, and no broker restarts while a topic needs all its replicas."""
    pods = release.node_pods()
    release.values["config"]["num.partitions"] = "many"
    assert "kafka-controller-0 can't start" in release.follow("Rolling upgrade", succeeds=False)
    assert len(release.node_pods() & pods) == 5

    release.values["config"]["num.partitions"] = 3
    release.run(f"{_ADMIN} topics create fragile --config min.insync.replicas=3")
    assert "fragile" in release.follow("Rolling upgrade", succeeds=False)
    assert len(release.node_pods() & pods) == 3

    release.run(f"{_ADMIN} topics delete fragile --yes")
    release.follow("Rolling upgrade")
    assert not release.node_pods() & pods
