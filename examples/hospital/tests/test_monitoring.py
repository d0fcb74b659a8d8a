from datetime import timedelta

import pytest

from hospital import events
from hospital.events import Admitted, Alert, Discharged, MovedIn, MovedOut, Pulse
from hospital.services.monitoring import Vitals, app, vitals
from ottla.streams import TopologyTestDriver


@pytest.fixture
def ward() -> TopologyTestDriver:
    driver = TopologyTestDriver(app)
    driver.send(events.admissions, Admitted("A-1", "P-1", "A1"), key="A1")
    return driver


def wait(ward: TopologyTestDriver, seconds: int) -> None:
    for _ in range(seconds):
        ward.advance(timedelta(seconds=1))


def test_a_pulse_reading_is_attributed_to_the_patient_in_that_bed(ward: TopologyTestDriver) -> None:
    ward.send(vitals, Vitals(72), key="A1")
    ward.send(vitals, Vitals(80), key="A2")
    assert ward.read(events.pulses) == [("A1", Pulse("A-1", 72))]


def test_a_moved_patient_is_monitored_in_the_new_bed(ward: TopologyTestDriver) -> None:
    ward.send(events.admissions, MovedOut("A-1", "A1"), key="A1")
    ward.send(events.admissions, MovedIn("A-1", "A2"), key="A2")
    ward.send(vitals, Vitals(72), key="A1")
    ward.send(vitals, Vitals(80), key="A2")
    assert ward.read(events.pulses) == [("A2", Pulse("A-1", 80))]


def test_only_a_full_window_of_fast_pulses_triggers_an_alert(ward: TopologyTestDriver) -> None:
    for second, pulse in [(0, 150), (5, 70), (10, 130), (15, 140), (25, 70)]:
        ward.send(vitals, Vitals(pulse), key="A1", timestamp_ms=second * 1000)
    assert ward.read(events.alerts) == [("A1", Alert("A-1", "fast pulse", "Mean pulse of 135 for 10 s"))]


def test_a_silent_monitor_triggers_one_alert(ward: TopologyTestDriver) -> None:
    for seconds, kinds in [(15, []), (3, ["no signal"]), (60, [])]:
        wait(ward, seconds)
        assert [alert.kind for _, alert in ward.read(events.alerts)] == kinds


def test_an_outage_does_not_count_as_monitor_silence(ward: TopologyTestDriver) -> None:
    ward.advance(timedelta(hours=1))
    assert ward.read(events.alerts) == []


def test_a_silent_monitor_on_an_empty_bed_triggers_no_alert(ward: TopologyTestDriver) -> None:
    ward.send(events.admissions, Discharged("A-1", "A1"), key="A1")
    wait(ward, 20)
    assert ward.read(events.alerts) == []


@pytest.mark.parametrize("pulse", [-5, 10**30])
def test_an_impossible_pulse_is_rejected(pulse: int) -> None:
    with pytest.raises(ValueError, match="pulse"):
        vitals.value.deserialize(b'{"pulse": %d}' % pulse)


def test_a_patient_does_not_inherit_pulse_readings_from_the_previous_patient(
    ward: TopologyTestDriver,
) -> None:
    ward.send(vitals, Vitals(190), key="A1", timestamp_ms=1_000)
    ward.send(events.admissions, Admitted("A-2", "P-2", "A1"), key="A1", timestamp_ms=2_000)
    for second in (3, 15):
        ward.send(vitals, Vitals(70), key="A1", timestamp_ms=second * 1000)
    assert ward.read(events.alerts) == []


def test_each_drop_to_a_zero_pulse_triggers_an_immediate_alert(ward: TopologyTestDriver) -> None:
    for pulse, kinds in [(0, ["no pulse"]), (0, []), (70, []), (0, ["no pulse"])]:
        ward.send(vitals, Vitals(pulse), key="A1")
        assert [alert.kind for _, alert in ward.read(events.alerts)] == kinds


def test_a_zero_pulse_from_the_next_patient_also_triggers_an_alert(ward: TopologyTestDriver) -> None:
    ward.send(vitals, Vitals(0), key="A1")
    ward.send(events.admissions, Admitted("A-2", "P-2", "A1"), key="A1")
    ward.send(vitals, Vitals(0), key="A1")
    assert [alert.admission for _, alert in ward.read(events.alerts)] == ["A-1", "A-2"]


@pytest.mark.parametrize(
    ("pulses", "kinds"),
    [([39], ["slow pulse"]), ([40], []), ([120], []), ([0, 180], ["no pulse", "fast pulse"])],
)
def test_a_mean_pulse_beyond_either_limit_triggers_an_alert(
    ward: TopologyTestDriver, pulses: list[int], kinds: list[str]
) -> None:
    for pulse in pulses:
        ward.send(vitals, Vitals(pulse), key="A1", timestamp_ms=1_000)
    ward.send(vitals, Vitals(70), key="A1", timestamp_ms=15_000)
    assert [alert.kind for _, alert in ward.read(events.alerts)] == kinds


def test_a_reading_that_arrives_just_after_a_newer_one_still_counts(ward: TopologyTestDriver) -> None:
    for second, pulse in [(5, 110), (11, 70), (9, 150), (20, 70)]:
        ward.send(vitals, Vitals(pulse), key="A1", timestamp_ms=second * 1000)
    assert ward.read(events.alerts) == [("A1", Alert("A-1", "fast pulse", "Mean pulse of 130 for 10 s"))]
