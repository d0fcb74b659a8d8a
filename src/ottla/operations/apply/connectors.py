"""Plans and exports connectors through Connect's REST API."""

from collections.abc import AsyncIterator, Container, Mapping
from functools import partial
from typing import Any, NamedTuple, Protocol
from urllib.parse import quote

from ottla.config.foreign_secrets import is_ottla, without_salts, without_secrets
from ottla.config.settings import HIDDEN
from ottla.operations.apply.change import ApplyRefused, PlannedChange, difference, resource_error_context
from ottla.operations.apply.declarations import ConnectorDeclaration

Properties = Mapping[str, str]


class Worker(Protocol):
    """A client for a Connect worker's REST API."""

    async def call(self, method: str, path: str, body: object = None) -> Any:
        """Send a request and return the decoded JSON response. Raises ApplyRefused."""


class _Comparison(NamedTuple):
    """A comparison of a connector's stored and desired settings, with secrets hidden.

    It also lists the keys that differ.
    """

    old: Properties
    new: Properties
    changed: list[str]

    def details(self, hidden: Container[str]) -> list[str]:
        """Return the diff lines for a plan, also hiding the values of the keys in `hidden`."""
        old, new = (
            {key: HIDDEN if key in hidden else text for key, text in side.items()}
            for side in (self.old, self.new)
        )
        unseen = [
            f"~ {key} has a new hidden value"
            for key in self.changed
            if key != "name" and old.get(key) == new.get(key)
        ]
        return difference(old, new) + unseen


async def export_connectors(worker: Worker) -> dict[str, ConnectorDeclaration]:
    """Export all connectors.

    Secrets are replaced by `[hidden]`, even if an Apache Kafka worker reveals them.
    """
    hide = dict if await _is_ottla(worker) else without_secrets
    return {
        name: ConnectorDeclaration({key: text for key, text in sorted(hide(config).items()) if key != "name"})
        for name, config in (await _configs(worker)).items()
    }


async def plan_connectors(
    worker: Worker, wanted: Mapping[str, ConnectorDeclaration], secrets: Container[str] = ()
) -> AsyncIterator[PlannedChange]:
    """Yield the changes that make the worker's connectors match `wanted`.

    Deletions come first, so that a renamed sink never runs twice. `secrets` contains additional values to
    hide.
    """
    existing = await _configs(worker)
    hides_secrets = await _is_ottla(worker)

    extra = sorted(existing.keys() - wanted)
    refusal = await _refusal_of_changes(worker) if extra else None
    for name in extra:
        delete = partial(worker.call, "DELETE", _path(name))
        yield PlannedChange("delete", f"connector {name}", delete, refusal=refusal)

    for name, connector in wanted.items():
        old = existing.get(name, {"name": name})
        new = connector.config | {"name": name}
        new = new if hides_secrets else _with_secrets(new, old)
        if new == old and name in existing:
            continue

        with resource_error_context(f"connector {name}"):
            if unknown := [key for key, text in new.items() if HIDDEN in text and old.get(key) != text]:
                raise ApplyRefused(
                    f"{unknown[0]} is {HIDDEN}. Provide its value, for example with `!env VARIABLE`."
                )
            comparison = await _compare(worker, old, new)
        if name in existing and not comparison.changed:
            continue

        details = comparison.details({key for key, text in new.items() if text in secrets})
        if name in existing:
            yield PlannedChange(
                "change",
                f"connector {name}",
                partial(worker.call, "PUT", f"{_path(name)}/config", new),
                details=details,
            )
        else:
            body = {"name": name, "config": new, "initial_state": connector.initial_state}
            yield PlannedChange(
                "create",
                f"connector {name}",
                partial(worker.call, "POST", "/connectors", body),
                details=details,
            )


def _path(name: str) -> str:
    return f"/connectors/{quote(name, safe='')}"


async def _is_ottla(worker: Worker) -> bool:
    return is_ottla((await worker.call("GET", "/"))["commit"])


async def _refusal_of_changes(worker: Worker) -> str | None:
    """Return why the user can't change connectors, if known. Apache Kafka's workers don't report this."""
    if await _is_ottla(worker):
        try:
            await worker.call("POST", "/ottla/check-permission")
        except ApplyRefused as error:
            return str(error)
    return None


async def _configs(worker: Worker) -> dict[str, Properties]:
    listed = await worker.call("GET", "/connectors?expand=info")
    return {name: listed[name]["info"]["config"] for name in sorted(listed)}


def _with_secrets(new: Properties, old: Properties) -> dict[str, str]:
    """Restore the secrets that were hidden when exporting from an Apache Kafka worker."""
    hidden = {key for key, text in without_secrets(old).items() if text == HIDDEN == new.get(key)}
    stored_keys = {shown: key for key, shown in without_salts(old).items()}
    return {
        stored_keys.get(key, key): old.get(key, text) if key in hidden else text for key, text in new.items()
    }


async def _compare(worker: Worker, old: Properties, new: Properties) -> _Comparison:
    """Validate the new properties and compare them with the old ones.

    Raises ApplyRefused if the new properties are invalid.
    """
    if not (plugin := new.get("connector.class", "").strip()):
        raise ApplyRefused("connector.class is missing.")

    path = f"/connector-plugins/{quote(plugin, safe='')}/config/validate?compare=true"
    result = await worker.call("PUT", path, new)
    values = [setting["value"] for setting in result["configs"] if setting["value"]]
    if errors := [f"\n  {value['name']}: {text}" for value in values for text in value["errors"]]:
        raise ApplyRefused(f"It is invalid:{''.join(errors)}")

    if comparison := result.get("comparison"):
        return _Comparison(old, comparison["config"], comparison["changed"])

    # Apache Kafka's workers return secrets in plain text everywhere except in validation results.
    passwords = {value["name"] for value in values if value["value"] == HIDDEN}
    shown_old, shown_new = (
        without_secrets({key: HIDDEN if key in passwords else text for key, text in side.items()})
        for side in (old, new)
    )
    shown_keys = without_salts(old) | without_salts(new)
    changed = {shown_keys.get(key, key) for key in {*old, *new} if old.get(key) != new.get(key)}
    return _Comparison(shown_old, shown_new, sorted(changed))
