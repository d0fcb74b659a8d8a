"""`FhirWebhookSource`, a connector that accepts FHIR writes over HTTP."""

from http import HTTPStatus
from typing import Final
from urllib.parse import quote, urlencode
from uuid import NAMESPACE_URL, uuid4, uuid5  # noqa: TID251  # connectors do not run in the simulator

from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import SourceRecord
from ottla.connect.connectors.fhir.interactions import SPLIT_KEYS, check_write, to_record
from ottla.connect.connectors.fhir.resources import Resource, checked, child, objects, reference_to
from ottla.connect.connectors.http.bodies import as_json, parse_json
from ottla.connect.connectors.http.forwarding import CONDITIONS, ForwardedRequest
from ottla.connect.connectors.http.listener import ListeningSource
from ottla.web.messages import Request, Response
from ottla.web.routes import Route

_JSON: Final = "application/fhir+json"
_CAPABILITIES: Final = {
    "resourceType": "CapabilityStatement",
    "status": "active",
    "date": "2026-12-28",
    "kind": "instance",
    "implementation": {"description": "Stores creates, updates and deletions in a Kafka topic."},
    "fhirVersion": "4.0.1",
    "format": ["json"],
    "rest": [{"mode": "server", "interaction": [{"code": "transaction"}, {"code": "batch"}]}],
}


def _check_topic(topic: str) -> None:
    check_not_empty(topic)
    if "${" in topic:
        raise ValueError(
            "Specify a single topic, without ${type}. Requests spread over several topics would lose their "
            "order"
        )


class FhirWebhookSource(ListeningSource):
    """Receives FHIR resources, bundles and deletions, including Subscription notifications."""

    class_name = "ottla.connect.FhirWebhookSource"
    refused_keys = {**ListeningSource.refused_keys, **SPLIT_KEYS}  # noqa: RUF012

    topic: str = setting(check=_check_topic, importance="HIGH")
    """The topic to write the requests to."""
    body_max_bytes = 2**23

    def routes(self) -> list[Route]:
        base = self.path.removesuffix("/")
        writes = [
            Route(method, base + path, self.handle, is_audited=False)
            for method in ("POST", "PUT", "DELETE")
            for path in ("/{type}", "/{type}/{id}", "/{type}/{id}/_history/{version}")
        ]
        return [*super().routes(), *writes, Route("GET", f"{base}/metadata", _capabilities, is_public=True)]

    def receive(self, request: Request) -> tuple[list[SourceRecord], Response]:
        if request.method == "DELETE" and self.hmac_secret and not self.authenticates_senders():
            raise DataError("A signature does not cover the URL, so a DELETE also needs a token or password.")

        resource = None if request.method == "DELETE" else checked(parse_json(request.body))
        response = Response(HTTPStatus.OK, content_type=_JSON)
        if resource is not None and _is_transaction_or_batch(resource) and "id" not in request.parts:
            forwarded = ForwardedRequest("POST", "")
            response = _response_to_bundle(resource)
            key = _key_of_bundle(resource)
        else:
            forwarded = _request_to_forward(request, resource)
            key = _key_of(forwarded)
            if forwarded.method == "POST":
                response = response._replace(status=HTTPStatus.ACCEPTED)  # only the server can assign an id

        # Use a single partition. No key could keep all the requests for a resource in order, because a sender
        # can refer to it by id, by a condition, or inside a transaction.
        record = to_record(self.topic, key, forwarded, resource)
        return [record.replace(partition=0)], response


async def _capabilities(_: Request) -> Response:
    return Response(HTTPStatus.OK, as_json(_CAPABILITIES), _JSON)


def _is_transaction_or_batch(resource: Resource) -> bool:
    return resource["resourceType"] == "Bundle" and resource.get("type") in ("transaction", "batch")


def _request_to_forward(request: Request, resource: Resource | None) -> ForwardedRequest:
    """Build the request to forward.

    A notification's URL doesn't name its resource, so a notification is forwarded as an update.
    """
    method = request.method
    path = "/".join(request.parts[name] for name in ("type", "id") if name in request.parts)
    conditions = {name: request.headers[name] for name in CONDITIONS if name in request.headers}
    search = [(name, value) for name, value in request.parameters if name not in ("_format", "_pretty")]

    if resource is not None:
        reference = reference_to(resource)
        if request.parts.get("type") != resource["resourceType"]:
            is_update = reference is not None and "If-None-Exist" not in conditions
            method, path = ("PUT", str(reference)) if is_update else ("POST", resource["resourceType"])
            search = []
        elif "id" in request.parts:
            method = "PUT"
            if reference not in (None, path):
                raise DataError("The URL of an update must contain the resource's type and id.")
            resource.setdefault("id", request.parts["id"])
            checked(resource)

    if search:
        path += f"?{urlencode(search, quote_via=quote, errors='replace')}"
    check_write(method, path)
    return ForwardedRequest(method, path, conditions)


def _key_of(request: ForwardedRequest) -> str:
    """Return the record key for a request, which is the resource's id or the request's condition.

    A request with neither gets a unique key, so that it doesn't block any other request.
    """
    if request.method != "POST":
        reference = request.path.partition("?")[0]
        return reference if "/" in reference else request.path
    condition = request.conditions.get("If-None-Exist")
    return f"{request.path}?{condition.rpartition('?')[2]}" if condition else uuid4().urn


def _key_of_bundle(bundle: Resource) -> str:
    """Combine the entries' keys, so that bundles that write the same resources stay in order."""
    keys = []
    for entry in objects(bundle, "entry"):
        request = child(entry, "request")
        conditions = {"If-None-Exist": str(request.get("ifNoneExist") or "")}
        keys.append(_key_of(ForwardedRequest(request["method"], str(request.get("url", "")), conditions)))
    return uuid5(NAMESPACE_URL, ascii(sorted(keys))).urn


def _response_to_bundle(bundle: Resource) -> Response:
    """Validate a transaction or batch, and build a response for each entry. May raise DataError."""
    requests = [child(entry, "request") for entry in objects(bundle, "entry")]
    for request in requests:
        check_write(request.get("method"), str(request.get("url", "")))

    entries = [{"response": {"status": "202 Accepted"}}] * len(requests)
    response = {"resourceType": "Bundle", "type": f"{bundle['type']}-response"}
    return Response(HTTPStatus.OK, as_json({**response, "entry": entries} if entries else response), _JSON)
