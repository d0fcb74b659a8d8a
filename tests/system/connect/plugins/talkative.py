"""A connector that quotes its secrets."""

import logging

from ottla.connect import ConnectError, Secret, Source, SourceRecord


class Talkative(Source):
    url: str
    pin: Secret

    async def poll(self) -> list[SourceRecord]:
        text = f"No login at {self.url} with {self.pin.value}."
        logging.getLogger("driver").warning("%s", text)
        raise ConnectError(text)
