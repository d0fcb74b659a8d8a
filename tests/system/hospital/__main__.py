"""Press random buttons of the hospital for an hour. Its check must end green, and its memory stay flat."""

# ruff: noqa: T201

import argparse
import random
import sys
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path
from tempfile import mkdtemp

from tests.support.http_calls import call
from tests.system.hospital.running import Hospital, running_hospital


def memory_mb(hospital: Hospital) -> dict[str, int]:
    """Return the resident memory of each program, with its children."""
    found = {}
    for name, pid in (hospital.state()["processes"] | {"demo": hospital.process.pid}).items():
        with suppress(OSError):
            children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split() if name != "demo" else []
            pages = [int(Path(f"/proc/{each}/statm").read_text().split()[1]) for each in (pid, *children)]
            found[name] = sum(pages) * 4096 // 10**6
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=3600)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    dice, pressed, directory = random.Random(options.seed), Counter[str](), Path(mkdtemp(prefix="hospital-"))
    print(f"Data and logs stay in {directory}", flush=True)
    with running_hospital(directory) as hospital:
        hospital.wait_until_whole()
        first, began_s = memory_mb(hospital), time.monotonic()
        while (elapsed_s := time.monotonic() - began_s) < options.seconds:
            state = hospital.state()
            name = dice.choice(sorted(state["faults"]))
            pressed[name] += call(f"{hospital.panel}/faults/{name}", "POST").status == 200
            total_mb = sum(memory_mb(hospital).values())
            print(f"{elapsed_s:5.0f} s  {total_mb:5} MB  {state['check']['state']:8} {name}", flush=True)
            time.sleep(dice.uniform(5, 85))
        hospital.wait_until_whole()
        last = memory_mb(hospital)
        print(
            hospital.run("check"),
            dict(pressed),
            {name: (first.get(name), mb) for name, mb in last.items()},
            sep="\n",
        )
    return int(any(last[name] > 1.3 * mb + 10 for name, mb in first.items()))


sys.exit(main())
