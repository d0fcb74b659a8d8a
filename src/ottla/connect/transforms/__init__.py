"""Transformations and predicates, under the names of Kafka's classes."""

from typing import Final

from ottla.connect.api.plugin import Plugin

PLUGINS: Final[list[type[Plugin]]] = []
