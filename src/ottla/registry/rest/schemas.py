"""The `/schemas` endpoints, which look up schemas by id across all subjects."""

from http import HTTPStatus

from ottla.protocol.authorization import Operation
from ottla.registry import permissions
from ottla.registry.rest.call import Call
from ottla.registry.rest.subjects import subjects_with_prefix
from ottla.schemas.formats import FOLDERS
from ottla.schemas.schema import Version
from ottla.schemas.subjects.lookup import find_id
from ottla.web.errors import HttpError


async def list_types(_: Call) -> object:
    return list(FOLDERS)


async def list_schemas(call: Call) -> object:
    state = call.store.state
    with_deleted = call.flag("deleted")
    first = -1 if call.flag("latestOnly") else 0
    subjects = subjects_with_prefix(call)
    versions = [
        version for name in subjects for version in state.versions(name, with_deleted=with_deleted)[first:]
    ]
    return call.page(await call.visible(versions))


async def get_schema(call: Call) -> object:
    shown = await call.shown(await _version(call), with_place=False)
    return {**shown, "maxId": call.store.state.last_id} if call.flag("fetchMaxId") else shown


async def get_text(call: Call) -> object:
    return (await call.shown(await _version(call)))["schema"].encode()


async def list_ids(call: Call) -> object:
    return [{"context": ".", "id": id_} for id_ in sorted({version.id for version in await _versions(call)})]


async def list_subjects(call: Call) -> object:
    return call.page(sorted({subject for subject, _ in await _places(call)}))


async def list_versions(call: Call) -> object:
    return call.page([{"subject": subject, "version": number} for subject, number in await _places(call)])


async def _places(call: Call) -> list[tuple[str, int]]:
    versions = await _versions(call)
    return sorted(
        (version.subject, version.version)
        for version in versions
        if call.flag("deleted") or not version.is_deleted
    )


async def _version(call: Call) -> Version:
    """Return a version whose id matches the id in the request's path.

    Imported ids can be ambiguous, so a version in the requested subject is preferred.
    """
    versions = await _versions(call)
    subject = call.request.parameter("subject").removeprefix(":.:")
    return next((version for version in versions if version.subject == subject), versions[0])


async def _versions(call: Call) -> list[Version]:
    """Return the readable versions with the id in the path, or reject the request if there are none."""
    text = call.request.parts["id"]
    is_number = text.isascii() and text.isdecimal() and len(text) < 12
    versions = find_id(call.store.state, int(text) if is_number else text[:50].lower())

    visible = await call.visible(versions)
    if not visible:  # "not found" would make a consumer skip the record
        try:
            await permissions.require(call.request.user, Operation.DESCRIBE, versions[0].subject)
        except HttpError as refusal:
            if refusal.status != HTTPStatus.FORBIDDEN:
                raise
            # The usual message would reveal the topic's name.
            raise HttpError(
                refusal.status, "Reading this schema requires the Describe permission on its topic."
            ) from None
    return visible or versions[:1]
