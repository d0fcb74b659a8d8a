"""The connectors that come with Ottla."""

from typing import Final

from ottla.connect.api.plugin import Plugin

PLUGINS: Final[list[type[Plugin]]] = []
