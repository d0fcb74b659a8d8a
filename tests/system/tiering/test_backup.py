"""Tests for the disaster recovery commands on a cluster with tiered history."""

from pathlib import Path

from click.testing import CliRunner

from ottla.cli.commands.restore import command as restore_command
from tests.support.nodes.ottla_node import ottla_node
from tests.system.backup.commands import committed, confirmed_at_terminal, environment, ottla
from tests.system.tiering.tiered_cluster import TOPIC, TieredCluster

URL = "ottla.remote.log.storage.url"
UNENCRYPTED = "--allow-unencrypted-mirror"


def back_up(tiered: TieredCluster, code: int = 0) -> tuple[Path, Path]:
    """Return the directories of the backup and of the mirror."""
    backup, mirror, file = map(tiered.store.with_name, ("backup", "mirror", "tier.properties"))
    file.write_text(f"{URL}={tiered.store}\n")
    mirroring = ("--tier", file, "--mirror", mirror, UNENCRYPTED)
    ottla("backup", "run", backup, tiered.cluster.bootstrap, *mirroring, code=code)
    return backup, mirror


def test_a_restored_cluster_serves_the_history_and_replaces_the_original_cluster(
    tiered: TieredCluster,
) -> None:
    backup, mirror = back_up(tiered)
    directory = backup.with_name("restored")
    restore = ("restore", "cluster", backup, "--dir", directory / "data")
    assert f"Set {URL} to the backup's mirror" in ottla(*restore, code=1)
    assert not directory.exists()
    assert "hand-over" in ottla(*restore, f"--override={URL}={mirror}")
    hand_over = ("backup", "hand-over", backup, "--mirror", mirror, "--yes")
    assert "was not restored" in ottla(*hand_over, tiered.cluster.bootstrap, code=1)
    with ottla_node(directory, overrides=[f"{URL}={mirror}"]) as node:
        assert "without --erase first" in ottla(*hand_over, node.bootstrap, "--erase", code=1)
        ottla(*hand_over, node.bootstrap)
        assert "still needed" in ottla(*hand_over, node.bootstrap, "--erase", code=1)
        ottla("backup", "run", backup.with_name("new-backup"), node.bootstrap)
        ottla(*hand_over, node.bootstrap, "--erase")
        assert committed(node.bootstrap, TOPIC) == tiered.committed
    back_up(tiered, code=1)
    assert "This cluster has been replaced" in ottla("status", tiered.cluster.bootstrap, code=3)


def test_a_handover_reports_the_setting_to_change_if_a_broker_still_uses_the_old_store(
    tiered: TieredCluster,
) -> None:
    backup, mirror = back_up(tiered)
    directory = backup.with_name("restored")
    ottla("restore", "cluster", backup, "--dir", directory / "data", f"--override={URL}={mirror}")
    with ottla_node(directory, overrides=[f"{URL}={tiered.store}"]) as node:
        output = ottla("backup", "hand-over", backup, node.bootstrap, "--mirror", mirror, "--yes", code=3)
    assert f"{URL}={tiered.store}" in output
    assert "Handed over" in output


def test_erasing_the_old_backup_needs_confirmation_while_the_new_one_is_incomplete(
    tiered: TieredCluster,
) -> None:
    backup, mirror = back_up(tiered)
    directory, file = map(backup.with_name, ("restored", "mirror.properties"))
    ottla("restore", "cluster", backup, "--dir", directory / "data", f"--override={URL}={mirror}")
    min(mirror.rglob("*.log")).unlink()
    file.write_text(f"{URL}={mirror}\n")
    with ottla_node(directory, overrides=[f"{URL}={mirror}"]) as node:
        hand_over = ("backup", "hand-over", backup, node.bootstrap, "--mirror", f"file://{mirror}/")
        ottla(*hand_over, "--yes")
        mirroring = ("--tier", file, "--mirror", backup.with_name("new-mirror"), UNENCRYPTED)
        ottla("backup", "run", backup.with_name("new-backup"), node.bootstrap, *mirroring, code=3)
        assert "incomplete" in ottla(*hand_over, "--erase", "--yes", code=1)
        output = confirmed_at_terminal(*hand_over, "--erase")
    assert "incomplete" in output
    assert "Erased." in output


def test_a_topic_is_restored_with_its_history_into_a_cluster_without_tiered_storage(
    tiered: TieredCluster,
) -> None:
    backup, mirror = back_up(tiered)
    file = backup.with_name("mirror.properties")
    file.write_text(f"{URL}={mirror}\n")
    with ottla_node(backup.with_name("laptop")) as node:
        ottla("restore", "topics", backup, node.bootstrap, "--topic", TOPIC, "--tier", file)
        assert committed(node.bootstrap, TOPIC) == tiered.committed


def test_a_second_backup_needs_a_mirror_takeover(tiered: TieredCluster) -> None:
    backup, mirror = back_up(tiered)
    mirroring = ("--tier", backup.with_name("tier.properties"), "--mirror", mirror, UNENCRYPTED)
    second = ("backup", "run", backup.with_name("second"), tiered.cluster.bootstrap, *mirroring)
    assert "belongs to another backup" in ottla(*second, code=1)
    ottla(*second, "--take-over-mirror")
    ottla("backup", "verify", backup, "--mirror", mirror)


def test_only_an_encrypted_backup_needs_permission_for_an_unencrypted_mirror(tiered: TieredCluster) -> None:
    backup, mirror, file = map(tiered.store.with_name, ("backup", "mirror", "tier.properties"))
    file.write_text(f"{URL}={tiered.store}\n")
    run = ("backup", "run", backup, tiered.cluster.bootstrap, "--tier", file, "--mirror", mirror)
    assert UNENCRYPTED in ottla(*run, "--json", code=3)
    assert not list(mirror.rglob("*.log"))
    arguments = ["cluster", str(backup), f"--dir={backup.with_name('data')}", f"--override={URL}={mirror}"]
    restored = CliRunner().invoke(restore_command, arguments, env=environment())
    assert restored.exit_code == 0
    assert "Warning: The backup lacks history" in restored.output

    ottla(*run, variables={"OTTLA_BACKUP_ALLOW_UNENCRYPTED_MIRROR": "true"})
    ottla("backup", "verify", backup, "--mirror", mirror)

    plain = (
        backup.with_name("plain"),
        "--no-encryption",
        "--tier",
        file,
        "--mirror",
        mirror.with_name("other"),
    )
    ottla("backup", "run", *plain, tiered.cluster.bootstrap, variables={"OTTLA_BACKUP_KEY": ""})
