"""Records all of a node's responses, and stores Kafka's responses in a file."""

import json
from pathlib import Path
from typing import Any

from tests.server.requests.configs.chapters import CHAPTERS
from tests.server.requests.configs.conversation import send_all
from tests.support.oracle.apache_kafka import ApacheKafka

_RECORDED = Path(__file__).parent / "kafka_responses.json"


def responses_of(node: ApacheKafka, pause_s: float) -> dict[str, Any]:
    """Return the responses by chapter, number and API. Ottla may run with the properties of `node`, too."""
    hidden = (str(node.port), str(node.controller_port), str(node.data))
    responses = {}
    for chapter in CHAPTERS:
        steps = list(chapter())
        for number, response in enumerate(send_all(node.port, steps, hidden, pause_s)):
            api = type(steps[number][0]).__name__.removesuffix("Request")
            responses[f"{chapter.__name__} {number}: {api}"] = response
    return responses


def recorded() -> dict[str, Any]:
    responses: dict[str, Any] = json.loads(_RECORDED.read_text())
    return responses


def record(responses: dict[str, Any]) -> None:
    """Write one response per line, so that differences are easy to read."""
    lines = ",\n".join(
        f"{json.dumps(label)}: {json.dumps(response)}" for label, response in responses.items()
    )
    _RECORDED.write_text(f"{{\n{lines}\n}}\n")
