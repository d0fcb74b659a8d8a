"""A planned change. Planning validates all changes, and makes none."""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Literal

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.permissions import cluster_permissions
from ottla.operations.missing_permission import missing_permission
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError


class ApplyRefused(Exception):
    """A file is invalid, or the cluster does not accept its content. The message says why."""


@dataclass(frozen=True, slots=True)
class PlannedChange:
    """The creation, change or deletion of one resource."""

    action: Literal["create", "change", "delete"]
    resource: str
    """Such as `topic vitals`."""
    make: Callable[[], Awaitable[object]]
    details: Sequence[str] = ()
    """Lines that begin with `+`, `-` or `?`. They have no secrets."""
    warnings: Sequence[str] = ()
    """How the change loses data or moves keys."""
    refusal: str | None = None
    """Why a plan must not have this change."""


def check_plan(changes: Sequence[PlannedChange]) -> None:
    """Raise ApplyRefused with the refusals of all changes, if there is one."""
    if refusals := [f"{change.resource}: {change.refusal}" for change in changes if change.refusal]:
        raise ApplyRefused("\n".join(refusals))


def difference(old: Mapping[str, object], new: Mapping[str, object]) -> list[str]:
    """Return a line for each removed and each added value."""
    return [
        f"{sign} {key}={values[key]}"
        for key in sorted({*old, *new})
        if old.get(key) != new.get(key)
        for sign, values in (("-", old), ("+", new))
        if key in values
    ]


@contextmanager
def naming(resource: str, *errors: type[Exception]) -> Iterator[None]:
    """Convert the cluster's refusals, and `errors`, to an ApplyRefused that names the resource."""
    errors += (ApiError, ApplyRefused)
    try:
        yield
    except errors as error:
        raise ApplyRefused(f"{resource}: {error}") from None


async def refusal_without_alter(cluster: Cluster) -> str | None:
    """Return a refusal unless the user may change users and ACLs. Their requests have no dry run."""
    if Operation.ALTER in await cluster.call(cluster_permissions()):
        return None
    return missing_permission(cluster, Operation.ALTER)
