"""Tests that the hospital demo runs, survives each of its buttons, and can erase a patient."""

import json
import os
import re
import signal
import sqlite3
import subprocess
import sys
from contextlib import closing, suppress
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from paho.mqtt.publish import single
from playwright.sync_api import expect

from ottla.client.blocking import Admin
from ottla.server.node.system.ports import is_free
from tests.support.console import Visitor
from tests.support.http_calls import call
from tests.support.nodes.our_cluster import our_cluster
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed
from tests.system.console.browser import check_page, chromium, new_page, overflows
from tests.system.hospital.running import ENVIRONMENT, EXAMPLE, Hospital, running_hospital


def test_the_services_pass_their_own_tests(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--basetemp={tmp_path}"]
    done = subprocess.run(command, cwd=EXAMPLE, env=ENVIRONMENT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout


def test_the_example_uses_only_the_public_api() -> None:
    imported = {
        name for path in EXAMPLE.rglob("*.py") for name in re.findall(r"from (ottla\S*)", path.read_text())
    }
    assert imported <= {
        f"ottla.{name}"
        for name in ("client", "client.admin", "client.blocking", "client.schemas", "streams", "testing")
    }


@pytest.mark.slow
def test_the_hospital_survives_the_kill_everything_button_and_stops_on_ctrl_c(tmp_path: Path) -> None:
    with running_hospital(tmp_path) as hospital:
        wait_until(lambda: hospital.state()["check"]["state"], equals="green", timeout_s=200, interval_s=0.5)
        assert Visitor(hospital.board).get("/state", {"Host": "evil.example"}).status == 400
        hospital.run("kill-everything")
        hospital.wait_until_whole()
        texts = {entry["text"] for bed in hospital.beds() for entry in bed["timeline"]}
        assert "CRP: < 5 mg/L" in texts  # the second test of a result
        pids = hospital.state()["processes"].values()
        hospital.process.send_signal(signal.SIGINT)
        wait_until(lambda: "Stopping" in hospital.output.read_text())
        assert hospital.stop() == 0  # an impatient second Ctrl-C
        assert not [pid for pid in pids if Path(f"/proc/{pid}").exists()]
    assert "Traceback" not in hospital.output.read_text()


def test_pressing_ctrl_c_during_hospital_startup_shows_no_traceback(tmp_path: Path) -> None:
    (tmp_path / "asyncio.py").write_text("raise KeyboardInterrupt")
    done = subprocess.run(
        [sys.executable, "-m", "hospital", "--help"], cwd=tmp_path, env=ENVIRONMENT, capture_output=True
    )
    assert (done.returncode, done.stderr) == (130, b"")


def test_a_hospital_under_nohup_outlives_its_terminal() -> None:
    program = (
        "import asyncio, signal; from hospital.demo.run import _on_signals\n"
        "async def main(): _on_signals(print); assert signal.getsignal(signal.SIGHUP) == signal.SIG_IGN\n"
        "asyncio.run(main())"
    )
    subprocess.run(["nohup", sys.executable, "-c", program], env=ENVIRONMENT, capture_output=True, check=True)


def test_existing_data_from_another_kind_of_cluster_is_rejected(tmp_path: Path) -> None:
    hospital = Hospital(tmp_path)
    hospital.directory.mkdir()
    (hospital.directory / "cluster.txt").write_text("--secure")
    with pytest.raises(subprocess.CalledProcessError) as refused:
        hospital.run("run")
    assert "has data of a start with --secure" in refused.value.output


def test_a_mistyped_cluster_is_reported_and_leaves_no_data(tmp_path: Path) -> None:
    hospital = Hospital(tmp_path)
    with pytest.raises(subprocess.CalledProcessError) as refused:
        hospital.run("--bootstrap-server=kafka")
    assert refused.value.output.startswith("bootstrap_servers contains a value that is not an address")
    assert not hospital.directory.exists()


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--secure",)])
def test_the_demo_recovers_after_each_fault_button_is_pressed_and_after_a_restart(
    tmp_path: Path, options: tuple[str, ...]
) -> None:
    (folder := tmp_path / "José, 100%?").mkdir()
    with running_hospital(folder, *options) as hospital:
        for name in hospital.state()["faults"]:
            hospital.run(name)
            hospital.wait_until_whole()
        assert all(hospital.state()["processes"][each] for each in ("node-4", "pharmacy-2"))
        assert list((hospital.directory / "node-4/data").glob("admissions-*"))
        assert "exactly one bill" in hospital.run("check")
        assert hospital.stop() == 0
        assert all(map(is_free, hospital.ports))
        hospital.start(*options)
        hospital.wait_until_whole()


@pytest.mark.slow
def test_admissions_after_the_restore_point_are_billed_once_after_each_site_loss(
    tmp_path: Path,
) -> None:
    with running_hospital(tmp_path, "--secure") as hospital:
        wait_until(
            lambda: "Restore point" in (hospital.directory / "logs/backup.log").read_text(), timeout_s=200
        )
        for _ in range(2):
            [lost] = (hospital.directory / "backup").iterdir()
            os.kill(hospital.state()["processes"]["backup"], signal.SIGSTOP)
            hospital.wait_until_whole()  # so a patient is billed after the last restore point
            hospital.run("lose-site")
            hospital.wait_until_whole()
            assert not lost.exists()


@pytest.mark.slow
def test_a_site_can_be_lost_each_time_the_cluster_has_grown(tmp_path: Path) -> None:
    with running_hospital(tmp_path) as hospital:
        for name in ("add-broker", "lose-site") * 2:
            hospital.run(name)
            if name == "lose-site":
                with pytest.raises(subprocess.CalledProcessError):
                    hospital.run("kill-broker")
            hospital.wait_until_whole()
        assert "Wait until" not in str(hospital.state()["faults"])


@pytest.mark.slow
def test_the_oldest_vital_signs_come_from_the_mirror_after_a_site_loss(tmp_path: Path) -> None:
    def first_segments(place: str) -> list[Path]:
        return list(hospital.directory.glob(f"{place}/{20 * '0'}*.log"))

    with running_hospital(tmp_path) as hospital:
        bootstrap = re.findall(r"//(\S+?:\d+)", (hospital.directory / "node-1.properties").read_text())[0]
        with Admin(bootstrap_servers=bootstrap) as admin:
            admin.alter_configs("vitals", {"segment.ms": 5_000, "local.retention.ms": 1_000})
        wait_until(lambda: first_segments("mirror/vitals-*/0"), timeout_s=200)
        wait_until(lambda: not first_segments("node-*/data/vitals-0"), timeout_s=200)
        first = committed(bootstrap, "vitals")[0]
        hospital.run("lose-site")
        wait_until(lambda: not first_segments("node-*/data/vitals-0"), timeout_s=300)
        assert committed(bootstrap, "vitals")[0] == first


@pytest.mark.slow
@pytest.mark.needs("kafka")
def test_the_services_run_unchanged_on_apache_kafka(tmp_path: Path) -> None:
    with (
        our_cluster(tmp_path, combined=3, apache={1, 2, 3}) as cluster,
        running_hospital(tmp_path, f"--bootstrap-server={cluster.bootstrap}") as hospital,
    ):
        hospital.wait_until_whole()
        hospital.run("kill-everything")
        hospital.wait_until_whole()


def test_the_name_of_an_erased_patient_is_absent_from_all_files_on_the_running_site(tmp_path: Path) -> None:
    """The standby keeps the name until the next full copy, as the page on privacy says."""
    name = "Zacarias Quixote"

    def files_with_the_name() -> list[Path]:
        found = []
        for path in set(tmp_path.rglob("*")) - set(tmp_path.glob("hospital/standby-*/**/*")):
            with suppress(OSError):  # a folder, or a segment that was just deleted
                found += [path] * (name.encode() in path.read_bytes())
        return found

    with running_hospital(tmp_path) as hospital:
        arrival = json.dumps({"patient": "Z", "name": name, "born": "1947-09-29"}).encode()
        headers = {"Content-Type": "application/json"}
        wait_until(
            lambda: call(f"{hospital.admissions}/admissions/Z-1", "PUT", arrival, headers=headers).status,
            equals=200,
        )
        wait_until(lambda: [bed for bed in hospital.beds() if bed["name"] == name and bed["pulses"]])
        assert Visitor(hospital.console).search("/topics/patients/messages", value=name).row_count
        holders = {path.relative_to(hospital.directory).parts[0] for path in files_with_the_name()}
        assert holders >= {"admissions", "board", "node-1", "node-2", "node-3"}
        with closing(sqlite3.connect(hospital.directory / "admissions/admissions.db")) as database:
            wait_until(lambda: database.execute("SELECT id FROM sent JOIN outbox USING (id)").fetchall())
        assert call(f"{hospital.admissions}/patients/Z", "DELETE").status == 200
        wait_until(files_with_the_name, equals=[], timeout_s=240, interval_s=2)


@pytest.mark.slow
@pytest.mark.needs("chromium")
def test_a_zero_pulse_reaches_the_board_in_the_browser_language(tmp_path: Path) -> None:
    with running_hospital(tmp_path, "--secure") as hospital, chromium() as browser:
        hospital.wait_until_whole()
        assert call(f"{hospital.admissions}/outbox/health").status == 200
        page = browser.new_page(locale="es-MX")
        page.goto(hospital.board)
        page.frame_locator("#panel").get_by_text("Añadir un broker").wait_for()
        wait_until(lambda: overflows(page), equals=[], interval_s=0.5)
        bed = call(f"{hospital.admissions}/admissions?current=true").body[-2]["taken_bed"]
        single(f"ward/{bed}/vitals", '{"pulse": 0}', qos=1, port=hospital.ports[6])
        page.locator("[data-state='no pulse']", has_text="Sin pulso").click()
        page.get_by_text("English").click()
        page.locator("[data-state='no pulse']", has_text="No pulse").wait_for()


@pytest.mark.slow
@pytest.mark.needs("chromium")
def test_staff_can_admit_prescribe_move_and_discharge_on_the_board(tmp_path: Path) -> None:
    with running_hospital(tmp_path) as hospital, chromium() as browser, new_page(browser) as page:
        # The simulated staff would compete for the free beds.
        wait_until(lambda: len(hospital.beds()), equals=12, timeout_s=200, interval_s=0.5)
        os.kill(hospital.state()["processes"]["world"], signal.SIGSTOP)
        for stay in call(f"{hospital.admissions}/admissions?current=true").body[:3]:
            call(f"{hospital.admissions}/admissions/{stay['id']}/discharge", "PUT")

        hosts = set()
        page.on("request", lambda request: hosts.add(urlsplit(request.url).hostname))
        page.goto(f"{hospital.board}?lang=es")
        page.get_by_label("N.º de historia").fill("P-eva")
        page.get_by_label("Nombre").fill("Eva <b>Sanz")
        for born, result in (("2999-01-01", "entre 1900 y hoy"), ("1991-11-02", "Ingreso en la cama")):
            page.get_by_label("Fecha de nacimiento").fill(born)
            page.get_by_role("button", name="Ingresar").click()
            expect(page.locator("#admit + output")).to_contain_text(result)

        patient = page.locator("#patient")
        expect(patient.locator("h2")).to_contain_text("Eva <b>Sanz (P-eva)")
        for drug, result in (
            ("Heparin", "Dispensado: heparin"),
            ("warfarin", "no hay existencias de warfarin"),
        ):
            page.get_by_label("Medicamento").fill(drug)
            page.get_by_role("button", name="Recetar").click()
            expect(patient.locator("ol")).to_contain_text(result)

        [bed] = page.get_by_label("Cama libre").select_option(index=1)
        page.get_by_role("button", name="Trasladar").click()
        expect(patient.locator("h2")).to_contain_text(f"cama {bed}")
        check_page(page, "board-es")

        page.get_by_text("English").click()
        page.locator(".bed", has_text="Eva").click()
        check_page(page, "board-en")
        page.get_by_role("button", name="Discharge").click()
        expect(patient.locator("h2")).to_have_text("Choose a patient's bed")
        expect(page.get_by_label("Drug")).to_be_hidden()

        assert hosts == {"localhost"}
        wait_until(lambda: hospital.state()["check"]["state"], equals="green", interval_s=0.5)
