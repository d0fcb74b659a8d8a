"""Finds unknown settings, and suggests similar known ones."""

from collections.abc import Container, Iterable

from ottla.server.config.definitions import AUTHORIZER, BROKER, DYNAMIC_BROKER, OWN_BROKER
from ottla.server.config.synonyms import OF_MECHANISMS, OF_OAUTHBEARER, without_listener
from ottla.server.config.tiering import is_plugin_setting


def unknown_names(names: Iterable[str]) -> dict[str, str | None]:
    """Return the setting names that Kafka does not know.

    Each name is paired with the most similar known name, or with None if no known name is close.
    """
    tables = (BROKER, DYNAMIC_BROKER, OWN_BROKER, AUTHORIZER)
    known = {name for definitions in tables for name in definitions.names()}
    return {name: closest_name(name, known) for name in names if not _is_known(name, known)}


def _is_known(name: str, known: Container[str]) -> bool:
    base = without_listener(name)
    if base != name and base.startswith(OF_OAUTHBEARER):
        base = base.partition(".")[2]
    if name.startswith("config.providers.") or is_plugin_setting(name):
        return True
    return base in known or base.endswith(tuple(f".{key}" for key in OF_MECHANISMS))


def closest_name(name: str, known: Iterable[str]) -> str | None:
    """Return the known name that is most similar to `name`, or None if none is close."""
    from difflib import get_close_matches  # takes 5 ms to import, and is rarely needed

    return next(iter(get_close_matches(name, list(known), n=1, cutoff=0.85)), None)
