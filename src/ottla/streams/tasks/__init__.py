"""Tasks, each of which processes the records of one partition without doing any I/O.

Start with `StreamTask` in `task.py`. It decodes each input record, passes it through the steps (which see the
task through a `TaskContext`), and collects the results in `Effects` for the runtime to write. `Lanes` and
`WaitingRecords` decide which record comes next, `Pipeline` overlaps asynchronous calls, and `WorkRunner`
handles failures.
"""
