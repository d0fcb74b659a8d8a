"""A FHIR patient server. It pages by offset into a fresh search, so a change shifts the pages."""

import json
from datetime import UTC, datetime
from email.utils import formatdate
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit
from uuid import UUID

from tests.connect.connectors.http.peers import Call, Reply, WebServer

START_S = 1_800_000_000


class SmallServer(WebServer):
    def __init__(self) -> None:
        super().__init__(self.respond)
        self.patients: dict[str, dict[str, Any]] = {}
        self.now_s: float = START_S + 1_000

    def put(self, id_: object, second: float, **fields: object) -> None:
        version = int(self.patients.get(str(id_), {"meta": {"versionId": 0}})["meta"]["versionId"]) + 1
        time = datetime.fromtimestamp(START_S + second, UTC).isoformat(timespec="milliseconds")
        meta = {"versionId": str(version), "lastUpdated": time}
        self.patients[str(id_)] = {**fields, "resourceType": "Patient", "id": str(id_), "meta": meta}

    def search(self, url: str) -> dict[str, Any]:
        query = dict(parse_qsl(urlsplit(url).query))
        since, start, count = (
            query.get("_lastUpdated", "ge"),
            int(query.get("skip", 0)),
            int(query.get("_count", 20)),
        )
        times = sorted((each["meta"]["lastUpdated"], id_) for id_, each in list(self.patients.items()))
        found = [id_ for time, id_ in times if time > since[2:] or since == f"ge{time}"]
        link = {
            "relation": "next",
            "url": f"http://inner.invalid/Patient?{urlencode({**query, 'skip': start + count})}",
        }
        entries = [{"resource": self.patients[each]} for each in found[start : start + count]]
        return {"resourceType": "Bundle", "entry": entries, "link": [link] * (len(found) > start + count)}

    def respond(self, call: Call) -> Reply:
        if call.method == "PUT" and call.path.startswith("/Patient/"):
            self.put(call.path.removeprefix("/Patient/"), self.now_s - START_S, **json.loads(call.body))
            return Reply()
        if call.method != "GET":
            return Reply()
        if call.path.count("/") > 1:
            found = self.patients.get(call.path.removeprefix("/Patient/"))
            return Reply(
                200 if found else 404, json.dumps(found or {"resourceType": "OperationOutcome"}).encode()
            )
        capabilities = {"resourceType": "CapabilityStatement", "fhirVersion": "4.0.1"}
        body = capabilities if call.path == "/metadata" else self.search(call.path)
        return Reply(200, json.dumps(body).encode(), {"Date": formatdate(self.now_s, usegmt=True)})


def transaction(count: int, note: str = "") -> dict[str, Any]:
    """Return observations, and after them the patient that they refer to."""
    observation = {
        "status": "final",
        "code": {"text": f"pulse{note}"},
        "subject": {"reference": UUID(int=count).urn},
    }
    resources: list[dict[str, Any]] = [
        *[{"resourceType": "Observation", **observation}] * count,
        {"resourceType": "Patient", "id": "1"},
    ]
    entries = [
        {
            "fullUrl": UUID(int=number).urn,
            "resource": each,
            "request": {"method": "POST", "url": each["resourceType"]},
        }
        for number, each in enumerate(resources)
    ]
    return {"resourceType": "Bundle", "type": "transaction", "entry": entries}
