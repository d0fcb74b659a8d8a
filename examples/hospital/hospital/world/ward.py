"""Simulated staff who admit, prescribe and discharge over HTTP, and monitors that publish over MQTT."""

import asyncio
import json
import re
import time
from contextlib import suppress
from random import Random
from typing import Any, Final
from urllib.parse import quote

from paho.mqtt.client import Client
from paho.mqtt.enums import CallbackAPIVersion

from hospital.calls import call
from hospital.world.patients import invent

_BEDS: Final = 12
_ARRIVAL_S: Final = 6


class Ward:
    """A simulated ward.

    It stores nothing on disk. After a restart, it reloads its patients from the admissions service.
    """

    def __init__(self, admissions_url: str, seed: int) -> None:
        self._url = f"{admissions_url}/admissions"
        self._seed = seed
        self._stays: list[dict[str, Any]] = []
        self._last_number = 0

    async def run_staff(self) -> None:
        while True:
            with suppress(OSError):  # the admissions service is down, so the patient has to wait
                await self._admit_next()
            await asyncio.sleep(_ARRIVAL_S if len(self._stays) >= _BEDS - 1 else 0.3)

    async def run_monitors(self, mqtt: tuple[str, int]) -> None:
        client = Client(CallbackAPIVersion.VERSION2)
        noise = Random(self._seed)
        client.max_queued_messages_set(1_000)
        client.reconnect_delay_set(1, 2)
        client.connect_async(*mqtt)
        client.loop_start()

        while True:
            for stay in self._stays:
                pulse = invent(self._seed, stay["id"]).pulse(time.time() - stay["admitted_s"], noise)
                if pulse is not None:
                    client.publish(f"ward/{stay['taken_bed']}/vitals", json.dumps({"pulse": pulse}), qos=1)
            await asyncio.sleep(1)

    async def _admit_next(self) -> None:
        """Admit a simulated patient and, if the ward is full, discharge the earliest simulated patient.

        Patients whose ids don't follow the simulation's pattern are left alone.
        """
        numbers = await self._refresh_stays()
        if len(self._stays) < _BEDS:
            number = self._last_number = max([self._last_number, *numbers]) + 1  # skip ids that were rejected
            person = invent(self._seed, f"A-{number}")
            arrival = {"patient": f"P-{number}", "name": person.name, "born": person.born.isoformat()}
            await call("PUT", f"{self._url}/A-{number}", arrival)
            for drug in person.drugs:
                await call("PUT", f"{self._url}/A-{number}/prescriptions/{quote(drug)}")

        if len(numbers := await self._refresh_stays()) > 1 and len(self._stays) >= _BEDS:
            await call("PUT", f"{self._url}/A-{min(numbers)}/discharge")
            await self._refresh_stays()

    async def _refresh_stays(self) -> list[int]:
        """Reload the current admissions, and return the numbers of the simulated ones."""
        self._stays = await call("GET", f"{self._url}?current=true")
        return [int(stay["id"][2:]) for stay in self._stays if re.fullmatch(r"A-[1-9]\d*", stay["id"])]
