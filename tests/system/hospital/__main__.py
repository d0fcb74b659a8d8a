"""Press every pair of buttons in a hospital demo that has grown, and then random buttons for an hour.

The demo's check must end green, and its memory must stay flat.

"Kill everything" restarts all programs, and would hide a leak. So it is pressed only in the first quarter of
the time, and the memory at the end of that quarter is compared with the memory at the end.
"""

# ruff: noqa: T201

import argparse
import random
import sys
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path
from subprocess import CalledProcessError
from tempfile import mkdtemp

from tests.system.hospital.running import Hospital, running_hospital

_KILL_EVERYTHING = "kill-everything"
_ADD_BROKER = "add-broker"
FAULTS = (
    "add-broker",
    "kill-broker",
    "stop-billing",
    _KILL_EVERYTHING,
    "lose-site",
    "second-pharmacy",
    "replay-board",
)


def resident_bytes(pid: int, *, with_descendants: bool = True) -> int:
    """A process that has just ended counts as 0."""
    total = 0
    with suppress(OSError):
        total += int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * 4096
        for children in Path(f"/proc/{pid}/task").glob("*/children") if with_descendants else ():
            with suppress(OSError):  # the thread has ended
                total += sum(resident_bytes(int(child)) for child in children.read_text().split())
    return total


def memory_mb(hospital: Hospital) -> dict[str, int]:
    """Return the resident memory of each running program with all its descendants, and of the demo alone."""
    found = {name: resident_bytes(pid) for name, pid in hospital.state()["processes"].items() if pid}
    found["demo"] = resident_bytes(hospital.process.pid, with_descendants=False)
    return {name: size // 10**6 for name, size in found.items()}


class Buttons:
    def __init__(self, hospital: Hospital, seed: int) -> None:
        self.pressed = Counter[str]()
        self._hospital, self._dice, self._began_s = hospital, random.Random(seed), time.monotonic()

    def press(self, name: str) -> str | None:
        """Press a button, and return the reason if the hospital refuses."""
        state, total_mb = self._hospital.state()["check"]["state"], sum(memory_mb(self._hospital).values())
        print(f"{self._elapsed_s():5.0f} s  {total_mb:5} MB  {state:8} {name}", flush=True)
        try:
            self._hospital.run(name)
        except CalledProcessError as refusal:
            print(f"{'':29}refused: {refusal.output.strip()}", flush=True)
            return refusal.output
        self.pressed[name] += 1
        return None

    def press_at_random(self, names: set[str], until_s: float) -> None:
        """Return when the time is over and the hospital is whole again."""
        while self._elapsed_s() + (pause_s := self._dice.uniform(5, 85)) < until_s:
            time.sleep(pause_s)
            self.press(self._dice.choice(sorted(names)))
        time.sleep(max(0, until_s - self._elapsed_s()))
        self._hospital.wait_until_whole()

    def _elapsed_s(self) -> float:
        return time.monotonic() - self._began_s


def press_pairs(directory: Path, first: str) -> None:
    """Press one button before and after each of the others.

    Every round has its own hospital, because a hospital can only add three brokers.
    """
    directory.mkdir()
    with running_hospital(directory) as hospital:
        assert hospital.state()["faults"].keys() == set(FAULTS)
        buttons = Buttons(hospital, seed=0)
        for name in (_ADD_BROKER, *(name for second in FAULTS for name in (first, second)), first):
            refusal = buttons.press(name)
            assert refusal is None or "brokers are enough" in refusal, "only a seventh broker is refused"
            hospital.wait_until_whole()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=3600)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--pairs", nargs="*", default=FAULTS, help="press only the pairs with these buttons")
    options, directory = parser.parse_args(), Path(mkdtemp(prefix="hospital-"))
    print(f"Data and logs stay in {directory}", flush=True)
    for name in options.pairs:
        press_pairs(directory / name, name)

    with running_hospital(directory) as hospital:
        hospital.wait_until_whole()
        buttons, names = Buttons(hospital, options.seed), set(hospital.state()["faults"])
        buttons.press(_KILL_EVERYTHING)
        buttons.press_at_random(names, until_s=options.seconds / 4)
        first = memory_mb(hospital)
        buttons.press_at_random(names - {_KILL_EVERYTHING}, until_s=options.seconds)
        last = memory_mb(hospital)
        print(hospital.run("check"), dict(buttons.pressed), sep="\n")
    print(
        "MB after the first quarter, and at the end:", {name: (first.get(name), last[name]) for name in last}
    )
    grown = [name for name in last if name in first and last[name] > 1.3 * first[name] + 10]
    print(f"The memory has grown: {', '.join(grown)}" if grown else "The memory is flat.")
    return int(bool(grown))


sys.exit(main())
