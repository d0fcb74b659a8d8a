"""Connectors."""

from collections.abc import AsyncIterator, Container, Mapping
from functools import partial
from typing import Any, Protocol
from urllib.parse import quote

from ottla.config.settings import HIDDEN
from ottla.connect.config.plugins import Plugins
from ottla.connect.tasks.secrets import VARIABLE, Secrets
from ottla.operations.apply.change import ApplyRefused, PlannedChange, difference, naming
from ottla.operations.apply.declarations import ConnectorDeclaration

Properties = Mapping[str, str]


class Worker(Protocol):
    """The REST interface of Connect."""

    async def call(self, method: str, path: str, body: object = None) -> Any:
        """Return the JSON of the response. Raises ApplyRefused."""


async def export_connectors(worker: Worker) -> dict[str, ConnectorDeclaration]:
    """Secrets are `[hidden]`, also if a worker of Apache Kafka shows them."""
    return {
        name: ConnectorDeclaration(
            {key: text for key, text in sorted(_redacted(config, {}).items()) if key != "name"}
        )
        for name, config in (await _configs(worker)).items()
    }


async def plan_connectors(
    worker: Worker, wanted: Mapping[str, ConnectorDeclaration], secrets: Container[str] = ()
) -> AsyncIterator[PlannedChange]:
    """Deletions come first, or a renamed sink would run twice. `secrets` are more values to hide."""
    existing = await _configs(worker)
    for name in sorted(existing.keys() - wanted):
        yield PlannedChange("delete", f"connector {name}", partial(worker.call, "DELETE", _path(name)))
    for name, connector in wanted.items():
        old = existing.get(name, {"name": name})
        new = connector.config | {"name": name}
        new |= {
            key: old[key]
            for key, text in new.items()
            if HIDDEN in text and _redacted(old, {}).get(key) == text
        }
        if new == old and name in existing:
            continue
        with naming(f"connector {name}"):
            if unknown := [key for key, text in new.items() if HIDDEN in text and old.get(key) != text]:
                raise ApplyRefused(
                    f"{unknown[0]} is {HIDDEN}. Give its value, for example with `!env VARIABLE`."
                )
            types = await _validate(worker, new) | {
                key: "PASSWORD" for key, text in new.items() if text in secrets
            }
        shown_old = _redacted(old, types)
        shown_new = _redacted(new, types)
        shown_key = Secrets(new, Plugins()).shown_key
        details = difference(shown_old, shown_new)
        details += [
            f"? {shown} is hidden, and is sent again"
            for key, shown in sorted((key, shown_key(key)) for key in new)
            if old.get(key) != new[key] and shown_old.get(shown) == shown_new[shown]
        ]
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


async def _configs(worker: Worker) -> dict[str, Properties]:
    listed = await worker.call("GET", "/connectors?expand=info")
    return {name: listed[name]["info"]["config"] for name in sorted(listed)}


async def _validate(worker: Worker, properties: Properties) -> dict[str, str]:
    """Return the type of each setting. Raises ApplyRefused if the worker does not accept the properties."""
    if not (plugin := properties.get("connector.class", "").strip()):
        raise ApplyRefused("connector.class is missing.")
    path = f"/connector-plugins/{quote(plugin, safe='')}/config/validate"
    settings = (await worker.call("PUT", path, properties))["configs"]
    values = [setting["value"] for setting in settings if setting["value"]]
    if errors := [f"\n  {value['name']}: {text}" for value in values for text in value["errors"]]:
        raise ApplyRefused(f"It is invalid:{''.join(errors)}")
    return {found["name"]: found["type"] for setting in settings if (found := setting["definition"])}


def _redacted(properties: Properties, types: Mapping[str, str]) -> Properties:
    """Redact the same secrets as the worker, without loading its plugins. `types` are from the worker."""
    others = {
        key: text
        for key, text in properties.items()
        if types.get(key) != "CLASS" and not key.endswith((".class", ".type", ".converter"))
    }
    secrets = Secrets(others, Plugins())
    shown = {secrets.shown_key(key): text for key, text in properties.items()} | secrets.redacted()
    for key, text in properties.items():
        if types.get(key) == "PASSWORD" and text.strip() and not VARIABLE.fullmatch(text.strip()):
            shown[secrets.shown_key(key)] = HIDDEN
    return shown
