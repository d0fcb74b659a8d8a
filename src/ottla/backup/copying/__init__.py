"""Copies a running cluster into a repository, acting as an ordinary client.

`Backup` runs the whole process and decides when to start a new series. `Series` adds one restore point at a
time, using `LogCopier` to fetch the batches and `SeriesWriter` to store them.

Start reading at `Series.add_point`. The design notes in `cut.py` and `recovery_line.py` explain why a restore
point is consistent even though the cluster keeps running.
"""
