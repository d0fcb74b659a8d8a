"""The processors that implement each DSL step at run time.

Most functions here return a `ProcessorFactory`. Each task calls the factory with its `ProcessorContext`, and
receives a handler that takes a record's key, value and timestamp. Table steps forward (new, old) pairs
instead of plain values.

Start with `stateless.py` for the simplest steps, then read `tables.py` and `aggregating.py`.
"""
