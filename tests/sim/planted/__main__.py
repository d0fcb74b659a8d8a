"""`python -m tests.sim.planted WORDS`: show which seeds find each bug whose name contains WORDS."""

import logging
import sys

from tests.sim.planted.catalogue import ALL

if __name__ == "__main__":
    logging.disable()
    for bug in ALL:
        if " ".join(sys.argv[1:]) in bug.name:
            for seed in range(1, 16):
                violation = bug.violation(seed)
                sys.stdout.write(
                    f"{bug}, seed {seed}: {'found' if bug.explains(violation) else 'missed'}: {violation}\n"
                )
                sys.stdout.flush()
