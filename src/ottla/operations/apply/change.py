"""Planned changes. Planning validates every change without applying any of them."""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Literal

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.permissions import cluster_permissions
from ottla.operations.missing_permission import describe_missing_permission
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError


class ApplyRefused(Exception):
    """A file is invalid, or the cluster won't accept its content. The message gives the reason."""


@dataclass(frozen=True, slots=True)
class PlannedChange:
    """The creation, modification or deletion of one resource."""

    action: Literal["create", "change", "delete"]
    resource: str
    """The resource's kind and name, such as `topic vitals`."""
    make: Callable[[], Awaitable[object]]
    details: Sequence[str] = ()
    """Diff lines, each starting with a symbol such as `+`, `-` or `?`. They never contain secrets."""
    warnings: Sequence[str] = ()
    """Warnings that the change would lose data, move keys to other partitions or create a super user."""
    refusal: str | None = None
    """The reason why this change must not be applied, if there is one."""


def check_plan(changes: Sequence[PlannedChange]) -> None:
    """Raise ApplyRefused if any changes are rejected, listing all the reasons."""
    if refusals := [f"{change.resource}: {change.refusal}" for change in changes if change.refusal]:
        raise ApplyRefused("\n".join(refusals))


def difference(old: Mapping[str, object], new: Mapping[str, object]) -> list[str]:
    """Return a diff line for each value that was removed or added."""
    return [
        f"{sign} {key}={values[key]}"
        for key in sorted({*old, *new})
        if old.get(key) != new.get(key)
        for sign, values in (("-", old), ("+", new))
        if key in values
    ]


@contextmanager
def resource_error_context(resource: str, *errors: type[Exception]) -> Iterator[None]:
    """Convert the cluster's rejections, and any `errors`, into an ApplyRefused that names the resource."""
    errors += (ApiError, ApplyRefused)
    try:
        yield
    except errors as error:
        raise ApplyRefused(f"{resource}: {error}") from None


async def alter_permission_error(cluster: Cluster) -> str | None:
    """Return an error message if the user may not change users and ACLs.

    We have to check the permission, because these changes have no dry run.
    """
    if Operation.ALTER in await cluster.call(cluster_permissions()):
        return None
    return describe_missing_permission(cluster, Operation.ALTER)
