"""Runs a single task, moving records between its connector and Kafka and committing offsets.

`create_runner` builds the runner for a task. The runners in `source/` and `sink/` share `BaseRunner`, which
manages startup and shutdown, and is a good place to start reading. `Pipeline` applies transformations and
converters, while `FailedRecords` and `DeadLetters` handle the records that fail.
"""
