"""Plans and exports SCRAM users."""

from collections.abc import AsyncIterator, Mapping
from dataclasses import replace
from functools import partial
from typing import Final, get_args

from ottla.client.administering.passwords import ScramMechanism, delete_password, set_password
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.scram import describe_credentials
from ottla.client.core.call import ANYONE
from ottla.operations.apply.change import ApplyRefused, PlannedChange, alter_permission_error
from ottla.operations.apply.declarations import UserDeclaration
from ottla.overview.access_mistakes import user_name_mistake
from ottla.overview.lockout import application_principals, broker_mechanisms, super_user_warning
from ottla.protocol.errors import KafkaError

_MAY_BE_BROKER: Final = (
    "The brokers may authenticate as this user, and deleting it would then stop replication. "
    "Declare it with `{}` to keep it, or with `{mechanisms: []}` to delete it."
)


async def export_users(cluster: Cluster) -> dict[str, UserDeclaration]:
    return {
        name: UserDeclaration(mechanisms=tuple(kind for kind in get_args(ScramMechanism) if kind in found))
        for name, found in sorted((await cluster.call(describe_credentials())).items())
        if isinstance(found, dict)
    }


async def plan_users(cluster: Cluster, wanted: Mapping[str, UserDeclaration]) -> AsyncIterator[PlannedChange]:
    """Yield the changes to SCRAM users, never deleting the user who is running the command."""
    existing = {
        (name, mechanism)
        for name, user in (await export_users(cluster)).items()
        for mechanism in user.mechanisms
    }
    passwords = {
        (name, mechanism): user.password for name, user in wanted.items() for mechanism in user.mechanisms
    }
    forbidden = await alter_permission_error(cluster)

    for (name, mechanism), password in passwords.items():
        write = partial(set_password, cluster, name, password or "", mechanism=mechanism)
        if (name, mechanism) not in existing:
            if mistake := user_name_mistake(name):
                raise ApplyRefused(f"user {name}: {mistake}")
            if not password:
                raise ApplyRefused(
                    f"user {name}: A new user needs a password, such as `password: !env VARIABLE`."
                )
            warning = await super_user_warning(cluster, name)
            yield PlannedChange(
                "create",
                f"user {name}",
                write,
                details=[f"+ {mechanism}"],
                warnings=[warning] if warning else [],
                refusal=forbidden,
            )
        elif password and not await _can_log_in(cluster, name, password, mechanism):
            detail = (
                "? The password will be set, because it could not be verified by logging in with "
                f"{mechanism}."
            )
            yield PlannedChange("change", f"user {name}", write, details=[detail], refusal=forbidden)

    used_by_brokers = await broker_mechanisms(cluster)
    deletable = {f"User:{name}" for name, user in wanted.items() if not user.mechanisms}
    if used_by_brokers & {mechanism for _, mechanism in existing - passwords.keys()}:
        deletable |= await application_principals(cluster)
    for name, mechanism in sorted(existing - passwords.keys()):
        if name != cluster.settings.sasl_username:
            delete = partial(delete_password, cluster, name, mechanism=mechanism)
            refusal = (
                _MAY_BE_BROKER if mechanism in used_by_brokers and f"User:{name}" not in deletable else None
            )
            yield PlannedChange(
                "delete", f"user {name}", delete, details=[f"- {mechanism}"], refusal=forbidden or refusal
            )


async def _can_log_in(cluster: Cluster, user: str, password: str, mechanism: ScramMechanism) -> bool:
    """Try to log in, which is the only way to tell that a password is unchanged."""
    if "SASL" not in cluster.settings.security_protocol:
        return False

    settings = replace(
        cluster.settings,
        sasl_mechanism=mechanism,
        sasl_username=user,
        sasl_password=password,
        sasl_tokenauth=False,
    )

    probe = Cluster([(node.host, node.port) for node in cluster.bootstrap], settings)
    try:
        await probe.channel(ANYONE)
    except KafkaError:
        return False
    finally:
        await probe.close()
    return True
