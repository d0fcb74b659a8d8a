"""The public API for authors of connectors, converters and transformations.

Start with `connector`, which defines the `Source` and `Sink` base classes. `task` describes the services that
a running task offers its connector, `records` and `schema` define the data model, and `errors` explains how a
task reacts to each exception. Plugins import these names from `ottla.connect`.
"""
