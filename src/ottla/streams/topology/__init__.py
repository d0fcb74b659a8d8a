"""The topology: a description of an application's steps, along with their types and formats.

The DSL builds a `Topology`, and each task instantiates one of its sub-topologies. Start with `graph.py`,
which defines the nodes (`Source`, `Processor` and `Sink`) and the `ProcessorContext` that a task gives each
processor. `offset_metadata.py` and `stored_formats.py` record the stores' formats, so that incompatible
upgrades can be detected.
"""
