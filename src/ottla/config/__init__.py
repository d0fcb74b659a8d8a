"""Declares, parses and validates settings for all of Ottla's components.

`settings.py` is the place to start: a `Configurable` subclass declares its settings as annotated attributes,
and invalid values raise `ConfigException`. The other modules read properties files, resolve config provider
variables, and decide what to do with unknown keys.
"""
