"""Run the ward and the analyser."""

import asyncio
import os

from hospital.world.analyser import run_analyser
from hospital.world.ward import Ward


def address(variable: str) -> tuple[str, int]:
    host, _, port = os.environ[variable].rpartition(":")
    return host, int(port)


async def main() -> None:
    ward = Ward(os.environ["ADMISSIONS_URL"], seed=int(os.environ.get("SEED", "1")))
    await asyncio.gather(
        ward.run_staff(),
        ward.run_monitors(address("MQTT_ADDRESS")),
        run_analyser(listen=address("ANALYSER_ADDRESS"), results=address("RESULTS_ADDRESS")),
    )


asyncio.run(main())
