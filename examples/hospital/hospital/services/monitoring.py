"""Monitoring: a Streams application that watches the bedside monitors.

The monitors publish over MQTT, and Connect copies their messages to the `vitals` topic. A monitor knows only
which bed it is attached to, so this service joins each reading with that bed's current patient.
"""

from dataclasses import dataclass
from datetime import timedelta
from typing import Final

from hospital import events
from hospital.events import Admitted, Alert, BedEvent, MovedIn, PerMinute, Pulse
from hospital.settings import KAFKA
from ottla.streams import App, Context, StateStore, TimeWindows, Topic

SLOW_PER_MINUTE: Final = 40
FAST_PER_MINUTE: Final = 120
WINDOW: Final = timedelta(seconds=10)
GRACE: Final = timedelta(seconds=5)
"""How long a window waits for delayed readings. Later ones become dead letters."""
SILENCE: Final = timedelta(seconds=15)
CHECK_INTERVAL: Final = timedelta(seconds=3)


@dataclass
class Vitals:
    """A reading from a bedside monitor."""

    pulse: PerMinute


@dataclass
class Mean:
    admission: str = ""
    total: int = 0
    count: int = 0

    def add(self, pulse: Pulse) -> "Mean":
        if pulse.admission != self.admission:  # the bed has a new patient
            return Mean(pulse.admission, pulse.per_minute, 1)
        return Mean(pulse.admission, self.total + pulse.per_minute, self.count + 1)

    def is_abnormal(self) -> bool:
        return not SLOW_PER_MINUTE <= self.total / self.count <= FAST_PER_MINUTE

    def alert(self) -> Alert:
        mean = self.total // self.count
        text = f"Mean pulse of {mean} for 10 s"
        return Alert(self.admission, "slow pulse" if mean < SLOW_PER_MINUTE else "fast pulse", text)


class NoPulse:
    """Alerts as soon as a pulse drops to 0.

    It doesn't wait for the end of a window, because the window's average might hide the drop.
    """

    def __init__(self, context: Context[str, Alert]) -> None:
        self.context = context
        self.pulseless = context.store(pulseless)

    def process(self, bed: str, pulse: Pulse) -> None:
        if pulse.per_minute > 0:
            self.pulseless.pop(bed, None)
        elif self.pulseless.get(bed) != pulse.admission:
            self.pulseless[bed] = pulse.admission
            self.context.forward(bed, Alert(pulse.admission, "no pulse", "No pulse"))


@dataclass
class LastSign:
    admission: str
    checks_ago: int = 0


class Silence:
    """Alerts once when an occupied bed goes silent, even if its monitor never sent anything.

    It counts checks instead of comparing a deadline with `context.timestamp`. That time stands still during a
    backlog, and an alarm after 15 s can't wait for it.
    """

    def __init__(self, context: Context[str, Alert]) -> None:
        self.context = context
        self.last_signs = context.store(last_signs)
        context.every(CHECK_INTERVAL, self.check)

    def process(self, bed: str, admission: str | None) -> None:
        if admission is None:
            self.last_signs.pop(bed, None)
        else:
            self.last_signs[bed] = LastSign(admission)

    def check(self) -> None:
        for bed, last in list(self.last_signs.items()):
            last.checks_ago += 1
            if last.checks_ago * CHECK_INTERVAL > SILENCE:
                self.context.forward(bed, Alert(last.admission, "no signal", "No signal for 15 s"))
                del self.last_signs[bed]


def occupant(event: BedEvent) -> str | None:
    return event.admission if isinstance(event, Admitted | MovedIn) else None


def with_admission(vitals: Vitals, admission: str) -> Pulse:
    return Pulse(admission, vitals.pulse)


vitals = Topic("vitals", key=str, value=Vitals)
last_signs = StateStore("last-signs", key=str, value=LastSign)
# Maps each bed whose last pulse was 0 to its admission.
pulseless = StateStore("pulseless", key=str, value=str)

# None of these steps calls another system, so retrying a failed record would only delay other patients'
# alerts.
app = App("monitoring", properties=KAFKA, dead_letter_topic="monitoring-dead-letters", retry_delays_ms=[])
occupants = app.stream(events.admissions).map_values(occupant)
pulses = app.stream(vitals).join(occupants.to_table("occupants"), with_admission)
pulses.to(events.pulses)
pulses.process(NoPulse, pulseless).to(events.alerts)

beating = pulses.filter(lambda pulse: pulse.per_minute > 0)
windows = beating.group_by_key().windowed_by(TimeWindows(WINDOW, grace=GRACE), emit="close", idle=WINDOW)
means = windows.aggregate("means", Mean, Mean.add)
abnormal = means.to_stream().filter(Mean.is_abnormal)
abnormal.map(lambda window, mean: (window.key, mean.alert()), key=str, value=Alert).to(events.alerts)

signs = occupants.merge(pulses.map_values(lambda pulse: pulse.admission, value=str))
signs.process(Silence, last_signs).to(events.alerts)

if __name__ == "__main__":
    app.main()
