"""The `/subjects` and `/compatibility` endpoints, which manage each subject's versions."""

from http import HTTPStatus
from typing import Any

from ottla.protocol.authorization import Operation
from ottla.registry import permissions
from ottla.registry.rest.call import Call
from ottla.schemas.errors import Code, Refusal
from ottla.schemas.schema import LATEST, Version
from ottla.schemas.subjects import deleting
from ottla.schemas.subjects.lookup import find_version, find_versions
from ottla.web.errors import HttpError


async def list_subjects(call: Call) -> object:
    state = call.store.state
    only_deleted = call.flag("deletedOnly")
    names = [
        subject
        for subject in subjects_with_prefix(call)
        if (not only_deleted if state.versions(subject) else only_deleted or call.flag("deleted"))
    ]
    return call.page(sorted(await permissions.visible(call.request.user, names)))


def subjects_with_prefix(call: Call) -> list[str]:
    prefix = call.request.parameter("subjectPrefix").removeprefix(":*:").removeprefix(":.:")
    return [subject for subject in call.store.state.subjects() if subject.startswith(prefix)]


async def list_versions(call: Call) -> object:
    only_deleted = call.flag("deletedOnly")
    versions = find_versions(
        call.store.state, await call.subject(), with_deleted=only_deleted or call.flag("deleted")
    )
    return call.page([version.version for version in versions if version.is_deleted or not only_deleted])


async def get_version(call: Call) -> object:
    return await call.shown(await _version(call))


async def get_text(call: Call) -> object:
    return (await call.shown(await _version(call)))["schema"].encode()


async def list_referenced_by(call: Call) -> object:
    state = call.store.state
    subject = await call.subject()
    version = find_version(
        state, subject, call.version, with_deleted=call.version != LATEST or call.flag("deleted")
    )
    users = await call.visible(state.versions_referring_to(version))
    return call.page(sorted({user.id for user in users if call.flag("deleted") or not user.is_deleted}))


async def get_by_metadata(call: Call) -> object:
    """Return the newest version whose metadata has all the given properties."""
    keys, values = (
        [text for name, text in call.request.parameters if name == wanted] for wanted in ("key", "value")
    )
    versions = find_versions(call.store.state, await call.subject(), with_deleted=call.flag("deleted"))
    for version in reversed(versions):
        if [version.property_of(key) for key in keys] == values:
            return await call.shown(version)
    raise Refusal(Code.SCHEMA_NOT_FOUND, "Schema not found")


async def look_up(call: Call) -> object:
    subject = await call.subject()
    schema = (await call.schema_body()).to_schema()
    options = {"normalize": call.flag("normalize"), "with_deleted": call.flag("deleted")}
    return await call.shown(
        await call.store.compute(lambda: call.registrar.look_up(subject, schema, **options))
    )


async def register(call: Call) -> object:
    subject = await call.subject(Operation.WRITE)
    body = await call.schema_body()
    schema = body.to_schema()

    id_ = max(body.id or 0, 0)
    number = max(body.version or 0, 0)
    if id_:  # all subjects share one id sequence
        await permissions.require(call.request.user, Operation.ALTER_CONFIGS, None)

    version = await call.store.execute(
        lambda: (
            call.registrar.import_(subject, schema, id_, number, str(body.guid or ""))
            if id_
            else call.registrar.register(subject, schema, number, normalize=call.flag("normalize"))
        )
    )

    shown = await call.shown(version)
    # Return the schema as it was sent. Clients cache the response, and a client that sends a Protobuf
    # descriptor can't parse `.proto` source.
    return {**shown, "schema": schema.text} if schema.kind == "PROTOBUF" else shown


async def check_compatibility(call: Call) -> object:
    subject = await call.subject()
    schema = (await call.schema_body()).to_schema()
    number = call.version if "version" in call.request.parts else None
    normalize = call.flag("normalize")
    texts = await call.store.compute(
        lambda: call.registrar.check(subject, schema, number, normalize=normalize)
    )

    messages: dict[str, Any] = {"messages": texts} if call.flag("verbose") else {}
    return {"is_compatible": not texts, **messages}


async def delete_subject(call: Call) -> object:
    subject = await call.subject(Operation.DELETE)
    is_permanent = call.flag("permanent")
    return await call.store.execute(
        lambda: deleting.delete_subject(call.store.state, subject, is_permanent=is_permanent)
    )


async def delete_version(call: Call) -> object:
    state = call.store.state
    subject = await call.subject(Operation.DELETE)
    is_permanent = call.flag("permanent")
    # Resolve `latest` only once. Otherwise a retry after an uncertain commit would delete a second version.
    number = deleting.delete_version(state, subject, call.version, is_permanent=is_permanent).result
    return await call.store.execute(
        lambda: deleting.delete_version(state, subject, number, is_permanent=is_permanent)
    )


async def list_missing_permissions(call: Call) -> object:
    """Return an error message for each modifying operation that the user may not run on the subject."""
    refusals = {}
    for operation in (Operation.WRITE, Operation.ALTER_CONFIGS, Operation.DELETE):
        try:
            await call.subject(operation)
        except HttpError as error:
            if error.status != HTTPStatus.FORBIDDEN:
                raise
            refusals[operation.name] = str(error)
    return refusals


async def _version(call: Call) -> Version:
    return find_version(
        call.store.state, await call.subject(), call.version, with_deleted=call.flag("deleted")
    )
