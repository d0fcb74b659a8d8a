"""Inspects a cluster and diagnoses its problems, for both the command line and the console.

This package gathers data and describes what it finds, but leaves rendering to its callers. It connects as an
ordinary client, and mostly uses short timeouts so that it can still report on a partly unavailable cluster.

- `topics`, `groups` and `transactions` fetch the state of those resources.
- `cluster` checks the nodes, and reports each problem as a `Finding` with a `Suggestion`.
- `explanations` works out why something is happening, such as why a group is lagging.
- `records` reads, decodes, searches and masks records.
- `topic_changes`, `offset_resets`, `dead_letters` and `reader_requests` plan and make changes.

Messages are `Text` objects, so that the console can translate them. Start with `findings` and `brokers`,
which many of the other modules build on.
"""
