"""Brings a cluster into line with YAML files, and exports a cluster to such files.

`Files` reads the YAML into `Declarations`. Each kind of resource has its own module, which compares the
declarations with the cluster and yields a `PlannedChange` for every difference. Planning only validates, so
nothing is modified until a change's `make` is called.

Start reading at `declarations.py` and `change.py`.
"""
