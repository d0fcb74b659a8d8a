"""The endpoints that read and change a connector's offsets (KIP-875)."""

from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.herder.errors import BadRequest
from ottla.connect.rest.context import Context
from ottla.web.messages import Request, Response, json_response

_SHAPE = 'The body must be {"offsets": [{"partition": {...}, "offset": {...}}]}. An offset may be null.'


async def read(context: Context, request: Request) -> Response:
    offsets = await context.herder.read_offsets(request.parts["name"])
    return json_response({"offsets": [offset._asdict() for offset in offsets]})


async def alter(context: Context, request: Request) -> Response:
    body = request.json()
    if not isinstance(body, dict) or not isinstance(entries := body.get("offsets") or [], list):
        raise BadRequest(_SHAPE)
    if not entries:
        raise BadRequest("Partitions / offsets need to be provided for an alter offsets request")
    await context.herder.change_offsets(request.parts["name"], [_offset(entry) for entry in entries])
    return json_response({"message": "The offsets for this connector have been altered successfully"})


async def reset(context: Context, request: Request) -> Response:
    await context.herder.change_offsets(request.parts["name"], None)
    return json_response({"message": "The offsets for this connector have been reset successfully"})


async def confirm(context: Context, request: Request) -> Response:
    confirmed = await context.herder.confirm_offsets(request.parts["name"])
    return json_response({"offsets": [offset._asdict() for offset in confirmed]})


def _offset(entry: object) -> SourceOffset:
    # Reject unknown keys, since a misspelt `offset` would be read as null and delete the offset.
    if not isinstance(entry, dict) or not entry.keys() <= set(SourceOffset._fields):
        raise BadRequest(_SHAPE)
    parts = [entry.get(name) for name in SourceOffset._fields]
    if not all(part is None or isinstance(part, dict) for part in parts):
        raise BadRequest(_SHAPE)

    for name, value in (pair for part in parts for pair in (part or {}).items()):
        if isinstance(value, dict | list):
            kind = "MAP" if isinstance(value, dict) else "ARRAY"
            raise BadRequest(
                f"Offsets may only contain primitive types as values, but field {name} contains {kind}"
            )
    return SourceOffset(*parts)
