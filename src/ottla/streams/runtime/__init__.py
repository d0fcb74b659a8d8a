"""The runtime, which fetches input, restores state and commits results for one process's tasks.

Start with `Runner` in `runner.py`, which owns the main loop. It uses `TaskManager` to start and stop tasks as
the assignment changes, `Restorer` to rebuild their state from changelogs, and `TaskExecutor` to process their
records in transactions. `Retries` and `Skipper` decide what happens when a record fails.
"""
