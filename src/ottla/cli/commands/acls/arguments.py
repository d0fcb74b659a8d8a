"""Converts command-line arguments to ACLs or ACL filters, following the rules of `ottla apply`."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import product
from typing import Any

import click

from ottla.cli.targets.name_completion import complete_groups, complete_topics
from ottla.cli.terminal.options import combined, filter_option
from ottla.operations.apply.acls import acls_of, check_acl, operation_code, patterns_of, principal_of
from ottla.operations.apply.change import ApplyRefused
from ottla.operations.apply.declarations import AclRule
from ottla.overview.access_mistakes import name_mistake
from ottla.protocol.acls import ANY, OPERATION_NAMES, Acl, AclFilter, PermissionType
from ottla.protocol.authorization import Operation

OPERATIONS = [name.lower() for code, name in OPERATION_NAMES.items() if code != ANY]
EPILOG = (
    "PRINCIPAL is a user name, User:NAME, or '*' for everyone. OPERATIONS is a comma-separated list of: "
    f"{', '.join(OPERATIONS)}.\n\n"
    "Resource options are repeatable. A NAME that ends with * is a prefix, and '*' alone is the wildcard."
)
_NAME_HINT = (
    "For a prefix, put * only at the end. For several resources, repeat the option. If you mean exactly this "
    "name, add --literal."
)

rule_options = combined(
    click.option("--topic", multiple=True, metavar="NAME", shell_complete=complete_topics, help="A topic."),
    click.option("--group", multiple=True, metavar="NAME", shell_complete=complete_groups, help="A group."),
    click.option("--transactional-id", multiple=True, metavar="NAME", help="A transactional id."),
    click.option("--delegation-token", multiple=True, metavar="NAME", help="A delegation token's id."),
    click.option("--user", multiple=True, metavar="NAME", help="A token owner, such as User:ana."),
    click.option("--cluster", is_flag=True, help="The cluster itself."),
    click.option("--literal", is_flag=True, help="Treat a * or a comma in a name as an ordinary character."),
    filter_option("--host", metavar="ADDRESS", help="The client's IP address or range. Default: any."),
)
filter_options = combined(
    rule_options,
    filter_option("--permission", type=click.Choice(["allow", "deny"]), help="Only ACLs of this kind."),
)


class UnsupportedOperation(click.UsageError):
    """The Read or Write operation doesn't apply to one of the resources."""


def complete_operations(_: click.Context, __: click.Parameter, incomplete: str) -> list[str]:
    """Complete the last operation in a comma-separated list."""
    earlier, comma, last = incomplete.rpartition(",")
    return [f"{earlier}{comma}{name}" for name in OPERATIONS if name.startswith(last)]


def parse_acls(principal: str, permission: str, operations: str, options: Mapping[str, Any]) -> list[Acl]:
    """Return one ACL for each operation on each resource. `permission` is `allow` or `deny`."""
    rule = _parse_rule({**options, permission: operations.split(",")})
    if not patterns_of(rule):
        raise click.UsageError("Name a resource, for example with --topic, --group or --cluster.")

    with _usage_errors():
        acls = sorted(set(acls_of(_parse_principal(principal), rule)))
        for acl in acls:
            _check_operation(acl)
            if not rule.literal and (mistake := name_mistake(acl)):
                raise click.UsageError(f"{mistake}\n{_NAME_HINT}")
    return acls


def parse_filters(
    principal: str | None = None, operations: str | None = None, *, permission: str | None, **options: Any
) -> list[AclFilter]:
    """Return one filter for each operation on each resource. An omitted field matches everything."""
    with _usage_errors():
        codes = [ANY] if operations is None else [operation_code(name) for name in operations.split(",")]
    patterns: list[tuple[int, str | None, int]] = [*patterns_of(_parse_rule(options))]
    return [
        AclFilter(
            *pattern,
            principal=None if principal is None else _parse_principal(principal),
            host=options["host"],
            operation=code,
            permission_type=ANY if permission is None else PermissionType[permission.upper()],
        )
        for pattern, code in product(patterns or [(ANY, None, ANY)], codes)
    ]


def suggest_allow_commands(principal: str, options: Mapping[str, Any]) -> tuple[list[str], list[str]]:
    """Return two sets of `acls allow` arguments for the resources: one to consume and one to produce."""

    def repeat(option: str, names: Sequence[str]) -> list[str]:
        return [word for name in names for word in (option, name)]

    topics = repeat("--topic", options["topic"] or ["TOPIC"])
    groups = repeat("--group", options["group"] or ["GROUP"])
    transactional_ids = repeat("--transactional-id", options["transactional_id"])
    limits = (["--host", options["host"]] if options["host"] else []) + ["--literal"] * options["literal"]
    return (
        [principal, "read", *topics, *groups, *limits],
        [principal, "write", *topics, *transactional_ids, *limits],
    )


def _check_operation(acl: Acl) -> None:
    try:
        check_acl(acl)
    except ApplyRefused as error:
        if acl.operation in (Operation.READ, Operation.WRITE):
            raise UnsupportedOperation(str(error)) from None
        raise


def _parse_rule(options: Mapping[str, Any]) -> AclRule:
    rule = AclRule(**{field: value for field, value in options.items() if value is not None})
    if not all(name for _, name, _ in patterns_of(rule)):
        raise click.UsageError("A resource name is empty.")
    return rule


def _parse_principal(name: str) -> str:
    if name in ("", "User:"):
        raise click.UsageError("The name in PRINCIPAL is empty.")
    return principal_of(name)


@contextmanager
def _usage_errors() -> Iterator[None]:
    try:
        yield
    except (ApplyRefused, ValueError) as error:
        raise click.UsageError(str(error)) from None
