"""The decision logic for workers and tasks, kept free of I/O.

`ConfigState` and `StatusState` rebuild the worker group's state from Connect's internal topics, and
`Assignor` distributes tasks among the workers. Within a task, `SinkBacklog` decides which records a sink
receives next, and `SubmittedRecords` decides which source offsets are safe to commit.
"""
