"""The building blocks for Ottla's own commands, based on `click` and `rich`.

Start with `addresses.py`, whose `TargetCluster` decides which brokers, schema registry and Connect worker a
command talks to. `cluster_access.py` adds the matching options to a command and connects to the cluster.
Read-only commands present their results with `Overview`, while commands that change something use
`Confirmation` to preview the change and ask first. Tables, colours and progress bars are in `output.py`.
"""
