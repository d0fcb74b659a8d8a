"""The `/config` and `/mode` endpoints, both globally and per subject."""

from ottla.protocol.authorization import Operation
from ottla.registry.rest.call import Call
from ottla.schemas.errors import Code, Refusal
from ottla.schemas.subjects import configuring


async def get_config(call: Call) -> object:
    subject = await call.subject_or_all()
    return configuring.find_config(call.store.state, subject, is_inherited=call.flag("defaultToGlobal"))


async def put_config(call: Call) -> object:
    subject = await call.subject_or_all(Operation.ALTER_CONFIGS)
    body = call.json_object()
    return await call.store.execute(lambda: configuring.set_config(call.store.state, subject, body))


async def delete_config(call: Call) -> object:
    subject = await call.subject_or_all(Operation.ALTER_CONFIGS)
    return await call.store.execute(lambda: configuring.delete_config(call.store.state, subject))


async def get_mode(call: Call) -> object:
    subject = await call.subject_or_all()
    return {
        "mode": configuring.find_mode(call.store.state, subject, is_inherited=call.flag("defaultToGlobal"))
    }


async def put_mode(call: Call) -> object:
    subject = await _with_mutable_mode(call)
    mode = call.json_object().get("mode")
    is_forced = call.flag("force")
    state = call.store.state
    return {
        "mode": await call.store.execute(
            lambda: configuring.set_mode(state, subject, mode, is_forced=is_forced)
        )
    }


async def delete_mode(call: Call) -> object:
    subject = await _with_mutable_mode(call)
    return {"mode": await call.store.execute(lambda: configuring.delete_mode(call.store.state, subject))}


async def _with_mutable_mode(call: Call) -> str | None:
    subject = await call.subject_or_all(Operation.ALTER_CONFIGS)
    if not call.config.has_mutable_modes:
        raise Refusal(Code.NOT_PERMITTED, "Mode changes are not allowed")
    return subject
