"""Tests that the procedures in docs/operations/docker.md preserve all of a running application's records."""

import json
import os
import re
import shlex
import shutil
import ssl
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from urllib.request import urlopen

import pytest
import yaml

from ottla.client.blocking import Admin
from ottla.protocol.errors import AuthenticationFailed
from tests.docs import history, recovery
from tests.docs.deployment import (
    BACKUP_KEY,
    DECLARATIONS,
    Load,
    commands_of,
    compose_config,
    get_as_admin,
    next_restore_point,
    shell,
)
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

_COMPOSE = ROOT / "deploy/production/compose.yaml"
_PAGE = ROOT / "docs/operations/docker.md"
_PUBLISHED = (19091, 19092, 19093, 19094, 9021, 8081, 8083, 9090)
_SERVICE_HOSTS = {9021: "127.0.0.2", 8081: "127.0.0.3", 8083: "127.0.0.4"}


class Production:
    """A copy of the set-up with a project name of its own, and free ports of loopback addresses."""

    def __init__(self, directory: Path) -> None:
        self.directory = shutil.copytree(ROOT / "deploy", directory / "deploy") / "production"
        (self.directory / ".env").write_text(
            "PUBLIC_HOST=127.0.0.1\nCONSOLE_HOST=127.0.0.2\nREGISTRY_HOST=127.0.0.3\nCONNECT_HOST=127.0.0.4\n"
        )
        self.ports = dict(zip(_PUBLISHED, free_ports(len(_PUBLISHED)), strict=True))
        text = self._renamed(_COMPOSE.read_text())
        for port, free in self.ports.items():
            host = _SERVICE_HOSTS.get(port, "127.0.0.1")
            text = re.sub(rf'"(127.0.0.1:)?{port}:', f'"{host}:{free}:', text)
            text = text.replace(f"}}:{port}", f"}}:{free}")
        (self.directory / "compose.yaml").write_text(text)

    def run(self, commands: str) -> str:
        return shell(self._renamed(commands), self.directory)

    def follow(self, heading: str) -> str:
        return self.run(commands_of(_PAGE, heading))

    def follow_in_a_terminal(self, heading: str) -> str:
        """Follow a section with a terminal as the standard input and output, as an operator would."""
        commands = shlex.quote("set -e\n" + commands_of(_PAGE, heading))
        return self.run(f"script --quiet --return --command {commands} /dev/null")

    def url(self, port: int, path: str) -> str:
        return f"https://{_SERVICE_HOSTS[port]}:{self.ports[port]}{path}"

    def query(self, expression: str) -> list[str]:
        with urlopen(f"http://127.0.0.1:{self.ports[9090]}/api/v1/query?query={expression}") as response:
            return [series["value"][1] for series in json.load(response)["data"]["result"]]

    def _renamed(self, text: str) -> str:
        return text.replace("ottla-production", f"ottla-test-{os.getpid()}")


@pytest.fixture
def production(image: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Production]:
    for variable in ("COMPOSE_PROJECT_NAME", "COMPOSE_FILE"):  # they could name a real cluster
        monkeypatch.delenv(variable, raising=False)
    production = Production(tmp_path)
    yield production
    production.run("docker compose logs > containers.log; docker compose --profile '*' down --volumes -t 0")


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.needs("docker")
def test_no_procedure_loses_or_duplicates_a_record(production: Production) -> None:
    password = production.follow("Install").splitlines()[-1]
    production.follow("Add an application")
    add_connector_and_backup(production)
    authority = production.directory / "ca.crt"
    ports = production.ports
    for port, path in (
        (9021, "/topics/vitals"),
        (9021, "/connectors"),
        (9021, "/schemas"),
        (8081, "/subjects"),
    ):
        assert get_as_admin(production.url(port, path), password, authority)
    wait_until(lambda: production.query("sum(up)"), equals=["9"], interval_s=1)

    load = Load(f"127.0.0.1:{ports[19091]},127.0.0.1:{ports[19092]}", authority)
    with load.running():
        production.run("echo OTTLA_IMAGE=ottla:7.6.0 >> .env")
        production.follow("Rolling upgrade")
        expect_nodes_were_replaced_one_at_a_time(production)
        load.expect_progress()
        production.follow("Add a broker")
        assert load.brokers_with_replicas() == {1, 2, 3, 4}
        production.follow("Remove a broker")
        assert load.brokers_with_replicas() == {1, 2, 3}
        production.follow("Replace a disk")
        production.run("./ottla may-stop 102 --timeout 60")  # so the new disk is a voter
        load.expect_no_outage()
        production.run("docker compose kill")
        production.follow("Stop and start")
    point = destroy(production)
    production.run(f"echo OTTLA_RESTORE_AT={point} >> restore.env")
    production.follow("Install")
    assert "archive" in production.run("./ottla connect show")
    load.expect_all_records()


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.needs("docker")
def test_a_drill_leaves_production_alone_and_a_recovery_replaces_it(production: Production) -> None:
    production.follow("Install")
    production.follow_in_a_terminal("Add an application")  # pipes a password
    add_connector_and_backup(production)
    gateway = production.run("docker network inspect bridge --format '{{(index .IPAM.Config 0).Gateway}}'")
    load = Load(f"127.0.0.1:{production.ports[19091]}", production.directory / "ca.crt")

    with recovery.running_pager(gateway.strip()) as pager:
        (production.directory / "cluster/pager.yaml").write_text(pager.declarations)
        production.run("./ottla apply cluster --yes")
        pager.expect_delivery(production.run, "./ottla", "before-the-drill")
        with load.running():
            follow_drill(production, pager)

        point = destroy(production)  # needs a restore point from after the drill
        production.run(f"echo OTTLA_RESTORE_AT={point} >> restore.env")
        production.follow("Install")
        recovery.finish_recovery(production.run, _PAGE)
        assert not recovery.has_restore_points(production.run, "./ottla", recovery.OLD_URL)
        assert recovery.has_restore_points(production.run, "RESTORE_DIRECTORY= ./ottla", recovery.NEW_URL)
        pager.expect_delivery(production.run, "./ottla", "after-the-recovery")
        assert "from-the-drill" not in pager.received

    production.run("sed -i /RESTORE_DIRECTORY/d .env; sed -i '/_URL=/d; /_KEY=/d' restore.env")
    production.follow("Rolling upgrade")
    assert recovery.has_restore_points(production.run, "./ottla", recovery.NEW_URL)
    load.expect_all_records()


def follow_drill(production: Production, pager: recovery.Pager) -> None:
    """Run the drill on production's own machine, where a mistake would do the most harm."""

    def run(commands: str) -> str:
        return production.run(f"cd ../..\n{commands}")

    def names(kind: str, project: str) -> list[str]:
        return run(f"docker {kind} ls --quiet --filter label=com.docker.compose.project={project}").split()

    project = f"ottla-drill-{os.getpid()}"
    point = next_restore_point(production.run, "./ottla")
    check, restore, verify, delete = recovery.drill_steps("Drill with Docker", project, point)
    compose = f"docker compose -p {project} -f {production.directory.parent}/drill/compose.yaml"
    (production.directory / "../drill/drill.env").write_text(BACKUP_KEY)
    (production.directory / "../drill/.env").write_text(f"RESTORE_DIRECTORY={production.directory}/backups\n")
    containers = set(names("container", "ottla-production"))

    try:
        assert point in run(check.replace("backup list", f"backup list --at {point}"))
        run(restore)
        recovery.expect_restored_state(run(verify))

        services = run(f"{compose} ps --services").split()
        assert {service.partition("-")[0] for service in services} - {"secrets"} == {"controller", "broker"}
        admin = f"{compose} run --rm -T admin"
        hand_over = f"{admin} backup hand-over {recovery.OLD_URL} --yes"
        assert "Read-only file system" in shell(hand_over, production.directory, succeeds=False)
        recovery.expect_production_is_unaffected(production.run, "./ottla", pager, admin)
    finally:
        run(delete)

    assert not names("volume", project)
    assert set(names("container", "ottla-production")) == containers != set()


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.needs("docker")
def test_a_broker_with_a_new_disk_serves_the_history_from_s3(production: Production, tmp_path: Path) -> None:
    def admin(command: str) -> str:
        return production.run(f"./ottla {command}")

    def list_logs() -> str:
        return production.run("docker compose exec -T broker-1 sh -c 'ls /var/lib/kafka/data/logs/vitals-?'")

    page = ROOT / "docs/operations/docker.md"
    production.follow("Install")
    production.follow("Add an application")
    gateway = production.run("docker network inspect bridge --format '{{(index .IPAM.Config 0).Gateway}}'")
    load = Load(f"127.0.0.1:{production.ports[19091]}", production.directory / "ca.crt")
    with history.s3_store(page, tmp_path, gateway.strip()) as store, load.running():
        (production.directory / "tiering.env").write_text(store.settings + store.variables)
        production.follow("Rolling upgrade")
        controllers = production.run("docker compose ps -q controller-{1,2,3}")
        history.move_history_to_the_store(admin, list_logs)
        production.run(
            commands_of(page, "Replace a disk").replace("controller-", "broker-").replace("101", "1")
        )
        history.expect_leader_without_history(admin, 1, list_logs)
        assert production.run("docker compose ps -q controller-{1,2,3}") == controllers


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.needs("docker")
def test_a_standby_is_promoted_without_the_backup_and_serves_the_history(
    production: Production, tmp_path: Path
) -> None:
    def list_logs() -> str:
        return production.run("docker compose exec -T broker-1 sh -c 'ls /var/lib/kafka/data/logs/vitals-?'")

    gateway = production.run("docker network inspect bridge --format '{{(index .IPAM.Config 0).Gateway}}'")
    with history.s3_store(ROOT / "docs/operations/docker.md", tmp_path, gateway.strip()) as store:
        (production.directory / "tiering.env").write_text(store.settings + store.variables)
        (production.directory / "mirror.env").write_text(history.mirror_variables(store))
        production.follow("Install")
        production.follow("Add an application")
        load = Load(f"127.0.0.1:{production.ports[19091]}", production.directory / "ca.crt")
        with load.running():
            history.move_history_to_the_store(lambda command: production.run(f"./ottla {command}"), list_logs)
        add_connector_and_backup(production, store.variables)
        next_restore_point(production.run, "./ottla")
        production.run("./ottla restore topics /backups/first --topic vitals --as vitals-copy")
        assert production.run(f"./ottla {history.read_oldest_record('vitals-copy')}").split() == ["0"]

        point = destroy(production)
        follow_drill_with_mirror(production, store, point)
        production.run("""
            sed -i 's/history-1/history-2/; s/PREFIX/history-1/' tiering.env mirror.env
            echo OTTLA_RESTORE_FOLLOW=true >> restore.env
        """)
        production.follow("Run a standby")
        production.run("docker compose run --rm admin rm -r /backups/first")
        listed = production.run(
            "docker compose exec -T controller-1 ottla standby list --dir /var/lib/kafka/data/logs"
        )
        production.run(f"sed -i s/FOLLOW=true/AT={listed.split()[-1]}/ restore.env")
        production.follow("Install")
        recovery.finish_recovery(production.run, _PAGE, f"--mirror s3://{store.bucket}/history-1")
        assert history.FIRST_SEGMENT not in list_logs().split()
        load.expect_all_records()


def follow_drill_with_mirror(production: Production, store: history.Store, point: str) -> None:
    """Check that a drill reads the oldest records from the mirror, and changes no object in the bucket."""

    def run(commands: str) -> str:
        return production.run(f"cd ../..\n{commands}")

    project = f"ottla-drill-{os.getpid()}"
    *steps, delete = recovery.drill_steps("Drill with Docker", project, point)
    compose = f"docker compose -p {project} -f deploy/drill/compose.yaml"
    variables = BACKUP_KEY + store.variables + recovery.drill_mirror_variables(store.bucket)
    (production.directory / "../drill/drill.env").write_text(variables)
    (production.directory / "../drill/.env").write_text(f"RESTORE_DIRECTORY={production.directory}/backups\n")
    objects = store.list_objects()

    try:
        for step in steps:
            run(step)

        local_files = run(f"{compose} exec -T broker-1 sh -c 'ls /var/lib/kafka/data/logs/vitals-?'")
        assert history.FIRST_SEGMENT not in local_files.split()
        assert run(f"{compose} run --rm -T admin {history.read_oldest_record('vitals')}").split() == ["0"]
    finally:
        run(delete)

    assert store.list_objects() == objects


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.needs("docker")
def test_each_secret_can_be_rotated_under_load_and_the_old_one_stops_working(production: Production) -> None:
    production.follow("Install")
    production.follow("Add an application")
    add_connector_and_backup(production)
    production.run(
        "mkdir -m 777 old; docker compose run --rm -T admin tar -cC /etc/kafka/secrets . | tar -xC old"
    )
    production.follow("Prepare a new CA")
    broker = ("127.0.0.1", production.ports[19091])
    authority = production.directory / "ca.crt"
    load = Load(f"127.0.0.1:{broker[1]}", authority)
    with load.running():
        certificate = ssl.get_server_certificate(broker)
        production.follow("Renew the certificates")
        assert ssl.get_server_certificate(broker) != certificate
        load.expect_progress()
        production.follow("Rotate the CA")
        password = production.follow("Rotate a password").splitlines()[-1]
        for user in ("lab", "prometheus"):  # the second is not the documented way
            production.run(
                f"./ottla configs --alter --entity-type users --entity-name {user} "
                "--add-config 'SCRAM-SHA-512=[password=by-hand]'"
            )
        production.follow("Rotate the backup key")
        load.expect_no_outage()
        log = production.run("docker compose logs broker-{1,2,3}")
        assert set(re.findall(r"prometheus is Denied operation = (\w+) .* = (\S+) for request", log)) <= {
            ("READ", "Topic:LITERAL:vitals")  # once in ten minutes, for the lag in seconds
        }
        production.follow("Stop and start")

    def logs_in(user: str, password: str) -> bool:
        return can_log_in(f"127.0.0.1:{broker[1]}", user, password, authority)

    for user in ("admin", "console", "registry", "connect", "prometheus"):
        assert not logs_in(user, (production.directory / f"old/{user}.password").read_text())
    assert not logs_in("lab", "change-me")
    assert logs_in("lab", "by-hand")
    assert logs_in("prometheus", "by-hand")
    for port, path in ((9021, "/connectors"), (8081, "/subjects"), (8083, "/connectors/archive")):
        assert get_as_admin(production.url(port, path), password, authority)
    expect_only_the_new_certificate_logs_in(production)
    production.run("""
        export BACKUP_ENV=$(echo backup-until-*.env)
        ./ottla backup verify /backups/first
        ./ottla backup list /backups/second && exit 1
        BACKUP_ENV= ./ottla backup verify /backups/second
    """)


def expect_only_the_new_certificate_logs_in(production: Production) -> None:
    production.run("""
        old_certificate="-v ./old/tls-combined.pem:/etc/kafka/secrets/tls-combined.pem"
        for node in broker-1:9091 controller-1:9093; do
          health="admin ottla health $node --command-config /etc/kafka/production/admin.properties"
          docker compose run --rm $health
          if docker compose run --rm $old_certificate $health; then exit 1; fi
        done
    """)


def can_log_in(broker: str, user: str, password: str, authority: Path) -> bool:
    try:
        with Admin(
            bootstrap_servers=broker,
            security_protocol="SASL_SSL",
            ssl_truststore_location=str(authority),
            sasl_mechanism="SCRAM-SHA-512",
            sasl_username=user,
            sasl_password=password,
        ) as admin:
            admin.describe_cluster()
    except AuthenticationFailed:
        return False
    return True


def add_connector_and_backup(production: Production, variables: str = "") -> None:
    (production.directory / "cluster/lab.yaml").write_text(DECLARATIONS)
    assert "archive" in production.follow("Apply files")
    pruned = json.loads(production.run("./ottla apply cluster --dry-run --json"))["undeclared"]
    assert sorted(pruned) == ["ACLs of User:ward", "user ward"]
    (production.directory / "backup.env").write_text(BACKUP_KEY + variables)
    production.run("""
        mkdir -m 777 backups
        printf '%s\\n' BACKUP_URL=/backups/first BACKUP_DIRECTORY=./backups >> .env
    """)
    production.follow("Back up")


def destroy(production: Production) -> str:
    """Delete the cluster, prepare restore.env, and return the last restore point."""
    point = next_restore_point(production.run, "./ottla")
    production.run("""
        docker compose --profile '*' down --volumes -t 0
        mkdir -m 777 new-backups
        sed -i 's/first/second/; s|=./backups|=./new-backups|' .env
        echo RESTORE_DIRECTORY=./backups >> .env
        ./ottla backup list /backups/first
        cp backup.env restore.env
        printf 'OTTLA_RESTORE_%s\\n' URL=/backups/first BROKERS=1,2,3 >> restore.env
    """)
    return point


def expect_nodes_were_replaced_one_at_a_time(production: Production) -> None:
    nodes = json.loads(production.run("docker inspect $(docker compose ps -q {controller,broker}-{1,2,3})"))
    assert [node["Config"]["Image"] for node in nodes] == ["ottla:7.6.0"] * 6
    for earlier, later in pairwise(sorted(nodes, key=lambda node: node["Created"])):
        assert earlier["State"]["StartedAt"] < later["Created"]


def test_each_container_mounts_only_its_own_secrets() -> None:
    services = yaml.safe_load(_COMPOSE.read_text())["services"]
    del services["secrets"], services["users"]
    for name, service in services.items():
        assert re.findall(r"([\w-]+)-secrets:", " ".join(service["volumes"])) == [name]


@pytest.mark.slow
@pytest.mark.needs("docker-compose")
@pytest.mark.parametrize(("restore_directory", "expected"), [("/old", "/old"), ("", "/new")])
def test_the_admin_container_can_modify_the_old_backup_during_recovery(
    restore_directory: str, expected: str
) -> None:
    config = compose_config(_COMPOSE, BACKUP_DIRECTORY="/new", RESTORE_DIRECTORY=restore_directory)
    for name, source in {"admin": expected, "backup": "/new"}.items():
        (mount,) = [mount for mount in config["services"][name]["volumes"] if mount["target"] == "/backups"]
        assert mount["source"] == source
        assert not mount.get("read_only")


def test_brokers_stop_before_the_controllers() -> None:
    services = yaml.safe_load(_COMPOSE.read_text())["services"]
    controllers = {name for name in services if name.startswith("controller-")}
    for name, service in services.items():
        assert not name.startswith("broker-") or controllers <= service["depends_on"].keys()
