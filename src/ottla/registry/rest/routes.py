"""The REST API's routes. Reads reflect every change that any instance has acknowledged."""

from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Final

from msgspec import json

from ottla.registry.config import RegistryConfig
from ottla.registry.rest import config, schemas, subjects
from ottla.registry.rest.call import Call
from ottla.registry.rest.metrics import get_metrics
from ottla.registry.store import Store
from ottla.schemas.errors import Code, Refusal
from ottla.schemas.subjects.registering import Registrar
from ottla.web.errors import HttpError
from ottla.web.messages import Request, Response
from ottla.web.routes import Route

Handler = Callable[[Call], Awaitable[object]]
"""A function that returns either a JSON-serializable value or the body as bytes."""
_CONTENT_TYPE: Final = "application/vnd.schemaregistry.v1+json"


def _constant(value: object) -> Handler:
    async def respond(_: Call) -> object:
        return value

    return respond


async def _refuse_association(_: Call) -> object:
    raise Refusal(
        Code.NOT_PERMITTED, "This registry doesn't support associations. Use a subject name strategy instead."
    )


_UNCHANGING: Final[dict[str, Handler]] = {
    "GET /": _constant({}),
    "POST /": _constant({}),
    "GET /contexts": _constant(["."]),
    # An empty list makes serializers fall back to the topic name.
    "GET /associations/resources/{namespace}/{name}": _constant([]),
    "POST /associations": _refuse_association,
    "DELETE /associations/resources/{id}": _refuse_association,
    "GET /schemas/types": schemas.list_types,
    "GET /schemas/ids/{id}": schemas.get_schema,
    "GET /schemas/ids/{id}/schema": schemas.get_text,
    "GET /schemas/guids/{id}": schemas.get_schema,
}
"""Routes whose successful responses never change, so they don't need to catch up with the topic first."""
_OTHERS: Final[dict[str, Handler]] = {
    "GET /schemas": schemas.list_schemas,
    "GET /schemas/ids/{id}/subjects": schemas.list_subjects,
    "GET /schemas/ids/{id}/versions": schemas.list_versions,
    "GET /schemas/guids/{id}/ids": schemas.list_ids,
    "GET /subjects": subjects.list_subjects,
    "POST /subjects/{subject}": subjects.look_up,
    "DELETE /subjects/{subject}": subjects.delete_subject,
    "GET /subjects/{subject}/metadata": subjects.get_by_metadata,
    "GET /subjects/{subject}/versions": subjects.list_versions,
    "POST /subjects/{subject}/versions": subjects.register,
    "GET /subjects/{subject}/versions/{version}": subjects.get_version,
    "DELETE /subjects/{subject}/versions/{version}": subjects.delete_version,
    "GET /subjects/{subject}/versions/{version}/schema": subjects.get_text,
    "GET /subjects/{subject}/versions/{version}/referencedby": subjects.list_referenced_by,
    "POST /compatibility/subjects/{subject}/versions": subjects.check_compatibility,
    "POST /compatibility/subjects/{subject}/versions/{version}": subjects.check_compatibility,
    "GET /config": config.get_config,
    "PUT /config": config.put_config,
    "DELETE /config": config.delete_config,
    "GET /config/{subject}": config.get_config,
    "PUT /config/{subject}": config.put_config,
    "DELETE /config/{subject}": config.delete_config,
    "GET /mode": config.get_mode,
    "PUT /mode": config.put_mode,
    "DELETE /mode": config.delete_mode,
    "GET /mode/{subject}": config.get_mode,
    "PUT /mode/{subject}": config.put_mode,
    "DELETE /mode/{subject}": config.delete_mode,
    "GET /ottla/missing-permissions/{subject}": subjects.list_missing_permissions,
}
_VALIDATIONS: Final = (subjects.look_up, subjects.check_compatibility)


def routes(store: Store, settings: RegistryConfig) -> list[Route]:
    registrar = Registrar(store.state)
    responses = Counter[tuple[str, int]]()

    async def respond_and_count(name: str, handler: Handler, request: Request) -> Response:
        status: int = HTTPStatus.INTERNAL_SERVER_ERROR
        try:
            response = await respond(handler, name in _UNCHANGING, request)
            status = response.status
        except HttpError as error:
            status = error.status
            raise
        finally:
            responses[name, int(status)] += 1
        return response

    async def respond(handler: Handler, is_unchanging: bool, request: Request) -> Response:
        try:
            result = await _result(handler, Call(request, store, registrar, settings), is_unchanging)
        except Refusal as refusal:
            return _refused(refusal)
        except HttpError as error:
            if error.status != HTTPStatus.FORBIDDEN:
                raise
            return _refused(Refusal(Code.FORBIDDEN, str(error)))
        return Response(
            HTTPStatus.OK, result if isinstance(result, bytes) else json.encode(result), _CONTENT_TYPE
        )

    return [
        Route(
            name.split()[0],
            name.split()[1],
            partial(respond_and_count, name, handler),
            is_public=name == "GET /",
            is_audited=name in _OTHERS and handler not in _VALIDATIONS,
        )
        for name, handler in (_UNCHANGING | _OTHERS).items()
    ] + [Route("GET", "/metrics", partial(get_metrics, store, responses))]


async def _result(handler: Handler, call: Call, is_unchanging: bool) -> object:
    if is_unchanging:
        with suppress(Refusal):
            return await handler(call)

    is_current = await call.store.reader.refresh()
    try:
        return await handler(call)
    except Refusal as refusal:
        if is_current or refusal.code.status != HTTPStatus.NOT_FOUND:
            raise
        # Don't return "not found", because a consumer would treat that as final and skip its record.
        text = (
            "Kafka can't be reached, so this instance may be missing the latest changes. Its local result "
            f"is: {refusal}"
        )
        raise Refusal(Code.STORE_ERROR, text) from None


def _refused(refusal: Refusal) -> Response:
    message = str(refusal).encode(errors="backslashreplace").decode()
    return Response(
        refusal.code.status, json.encode({"error_code": refusal.code, "message": message}), _CONTENT_TYPE
    )
