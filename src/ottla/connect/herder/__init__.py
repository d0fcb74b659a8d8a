"""Reconciles the running tasks with the stored configurations, on one or more workers.

Start with `Herder`, which handles operators' requests by appending to the configuration log. Background loops
share a `WorkerState` and react to its changes: `Leader` generates task configurations, `Rebalancing` assigns
the tasks to workers, `Supervisor` runs them, and `StatusWriter` publishes their statuses.
"""
