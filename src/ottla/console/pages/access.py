"""Pages for managing SCRAM users and ACLs."""

from collections.abc import Iterable, Mapping
from http import HTTPStatus
from typing import Final, NamedTuple, TypeVar

from ottla.client.administering import passwords
from ottla.client.core.admin.acls import create_acls, delete_acls, describe_acls
from ottla.client.core.admin.scram import alter_credentials, describe_credentials
from ottla.client.core.call import Call
from ottla.console.rendering.listing import listing
from ottla.console.request import ConsoleRequest, InvalidFields, Page
from ottla.overview import lockout
from ottla.overview.access_mistakes import host_mistake, name_mistake, operation_mistake, user_name_mistake
from ottla.overview.text import Text
from ottla.protocol import acls
from ottla.protocol.acls import Acl, AclFilter, PermissionType
from ottla.protocol.authorization import CLUSTER
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.scram import ITERATIONS_MIN
from ottla.web.errors import HttpError
from ottla.web.messages import Response

Result = TypeVar("Result")
_MECHANISMS: Final = ("SCRAM-SHA-512", "SCRAM-SHA-256")
_NAMES: Final = {
    field: {number: name for number, name in names.items() if name not in ("ANY", "MATCH")}
    for field, names in (
        ("resource_type", acls.RESOURCE_TYPE_NAMES),
        ("pattern_type", acls.PATTERN_TYPE_NAMES),
        ("operation", acls.OPERATION_NAMES),
        ("permission_type", acls.PERMISSION_TYPE_NAMES),
    )
}
"""The names of the values in each of an ACL's enum fields.

Wildcards such as ANY are excluded, so that a deletion can never match more than one ACL.
"""


class ResourceAcls(NamedTuple):
    """One user's ACLs for one resource pattern."""

    principal: str
    resource_type: str
    resource_name: str
    pattern_type: str
    acls: list[dict[str, str]]

    @property
    def searchable_text(self) -> str:
        return " ".join(text for acl in self.acls for text in acl.values())


async def list_users(request: ConsoleRequest) -> Response:
    users, error = await _call_or_default(request, describe_credentials(), {})
    rows = listing(request.query, sorted(users.items()), lambda user: user[0])
    return request.render("users.html", listing=rows, error=error, mechanisms=_MECHANISMS)


async def list_acls(request: ConsoleRequest) -> Response:
    all_acls, error = await _call_or_default(request, describe_acls(AclFilter()), [])
    if principal := request.query.get("principal"):
        all_acls = [acl for acl in all_acls if acl.principal in (principal, "User:*")]
    rows = listing(request.query, _by_resource(all_acls), lambda row: row.searchable_text)
    is_off = error is not None and error.code is ErrorCode.SECURITY_DISABLED
    return request.render("acls.html", listing=rows, error=error, is_off=is_off, names=_NAMES)


async def set_password(request: ConsoleRequest) -> Response:
    """Add a user, or change their password for every SCRAM mechanism so that the old one stops working."""
    name = request.form["name"].strip()
    password = request.form["password"]
    mechanism = request.form["mechanism"]
    if mechanism not in _MECHANISMS:
        raise HttpError(HTTPStatus.BAD_REQUEST)

    await request.audit("user.password", name=name, mechanism=mechanism)
    old = (await request.cluster.call(describe_credentials([name]))).get(name) if name else None
    iterations = old if isinstance(old, dict) else {}
    if iterations:
        await _check_password_change(request, name, iterations)
    else:
        await _check_new_user(request, name)

    for candidate in _MECHANISMS:
        if candidate == mechanism or candidate in iterations:
            count = iterations.get(candidate, ITERATIONS_MIN)
            await passwords.set_password(
                request.cluster, name, password, mechanism=candidate, iterations=count
            )
    return request.redirect(request.url("access"), Text("Password set for {name}.", name=name))


async def delete_user(request: ConsoleRequest) -> Response:
    name = request.form["name"]
    await request.audit("user.delete", name=name)

    mechanisms = (await request.cluster.call(describe_credentials([name]))).get(name)
    if not isinstance(mechanisms, dict):
        raise HttpError(HTTPStatus.NOT_FOUND, Text("The user {name} has no password.", name=name))

    if reason := lockout.own_deletion_error(name, request.cluster.settings):
        raise HttpError(HTTPStatus.CONFLICT, reason)
    if reason := await lockout.password_lockout_reason(request.cluster, name, mechanisms):
        raise _lockout_error(reason, "kafka-configs.sh")

    for mechanism in mechanisms:  # a request may mention each user only once
        await request.cluster.call(alter_credentials(name, (), [mechanism]))
    return request.redirect(
        request.url("access"), Text("The user {name} was deleted. Its ACLs were kept.", name=name)
    )


async def create_acl(request: ConsoleRequest) -> Response:
    acl = _parse_acl({name: text.strip() for name, text in request.form.items()})
    if ":" not in acl.principal:
        acl = acl._replace(principal=f"User:{acl.principal}")
    if acl.resource_type == CLUSTER.type:
        acl = acl._replace(resource_name=CLUSTER.name)
    if mistake := name_mistake(acl) or operation_mistake(acl) or host_mistake(acl):
        raise HttpError(HTTPStatus.BAD_REQUEST, mistake)

    await request.audit("acl.create", **_acl_to_fields(acl))
    existing = await request.cluster.call(describe_acls(AclFilter()))
    if acl.permission_type == PermissionType.DENY:
        _check_revocation(request, acl, existing)
    _require_confirmation(request, lockout.first_cluster_acl_warning([acl], existing))

    await request.cluster.call(create_acls([acl]))
    return request.redirect(request.url("access", "acls"), Text("The ACL was created."))


async def delete_acl(request: ConsoleRequest) -> Response:
    acl = _parse_acl(request.form)
    await request.audit("acl.delete", **_acl_to_fields(acl))
    existing = await request.cluster.call(describe_acls(AclFilter()))
    if acl.permission_type == PermissionType.ALLOW and acl in existing:
        _check_revocation(request, acl, existing)

    if not await request.cluster.call(delete_acls([AclFilter(*acl)])):
        raise HttpError(HTTPStatus.NOT_FOUND, Text("There is no such ACL. Nothing was deleted."))
    return request.redirect(request.url("access", "acls"), Text("The ACL was deleted."))


async def _check_new_user(request: ConsoleRequest, name: str) -> None:
    if mistake := user_name_mistake(name):
        raise HttpError(HTTPStatus.BAD_REQUEST, mistake)

    _require_confirmation(request, await lockout.super_user_warning(request.cluster, name))
    if inherited := await lockout.existing_acls(request.cluster, AclFilter(principal=f"User:{name}")):
        warning = Text(
            "{n} existing ACL will apply to the new user.|{n} existing ACLs will apply to the new user.",
            n=len(inherited),
        )
        _require_confirmation(request, warning)


async def _check_password_change(request: ConsoleRequest, name: str, mechanisms: Iterable[str]) -> None:
    if request.form.get("is_new"):
        text = Text("The user {name} already exists. To change the password, click New password.", name=name)
        raise HttpError(HTTPStatus.CONFLICT, text)

    if reason := await lockout.password_lockout_reason(request.cluster, name, mechanisms):
        raise _lockout_error(reason, "kafka-configs.sh")
    _require_confirmation(request, lockout.own_password_warning(name, request.cluster.settings))


def _check_revocation(request: ConsoleRequest, acl: Acl, existing: list[Acl]) -> None:
    if reason := lockout.acl_lockout_reason([acl], existing, request.cluster.settings):
        raise _lockout_error(reason, "kafka-acls.sh")


def _lockout_error(reason: Text, tool: str) -> HttpError:
    text = Text("{reason} Nothing was changed. If you are sure, use {tool}.", reason=reason, tool=tool)
    return HttpError(HTTPStatus.CONFLICT, text)


def _require_confirmation(request: ConsoleRequest, warning: Text | None) -> None:
    """Reject a risky change until it is confirmed. The error makes the dialog show its checkbox."""
    if warning and not request.form.get("confirmed"):
        text = Text("{warning} To continue anyway, tick the box and submit again.", warning=warning)
        raise InvalidFields(text, {"confirmed": ""})


def _by_resource(entries: Iterable[Acl]) -> list[ResourceAcls]:
    """Group ACLs into rows, sorted by user and then by resource."""
    rows: dict[tuple[str, str, str, str], list[dict[str, str]]] = {}
    for acl in map(_acl_to_fields, sorted(entries)):
        key = acl["principal"], acl["resource_type"], acl["resource_name"], acl["pattern_type"]
        rows.setdefault(key, []).append(acl)
    return [ResourceAcls(*key, rows[key]) for key in sorted(rows)]


async def _call_or_default(
    request: ConsoleRequest, call: Call[Result], default: Result
) -> tuple[Result, ApiError | None]:
    try:
        return await request.cluster.call(call), None
    except ApiError as error:
        return default, error


def _acl_to_fields(acl: Acl) -> dict[str, str]:
    return {field: _NAMES.get(field, {}).get(value, str(value)) for field, value in acl._asdict().items()}


def _parse_acl(form: Mapping[str, str]) -> Acl:
    """Build an ACL from form fields, translating enum names back into their numbers."""
    numbers = {field: {name: number for number, name in names.items()} for field, names in _NAMES.items()}
    try:
        return Acl._make(
            numbers[field][form[field]] if field in numbers else form[field] for field in Acl._fields
        )
    except KeyError:
        raise HttpError(HTTPStatus.BAD_REQUEST) from None


PAGES: Final = [
    Page("GET", "/access", list_users),
    Page("POST", "/access/password", set_password),
    Page("POST", "/access/delete", delete_user),
    Page("GET", "/access/acls", list_acls),
    Page("POST", "/access/acls", create_acl),
    Page("POST", "/access/acls/delete", delete_acl),
]
