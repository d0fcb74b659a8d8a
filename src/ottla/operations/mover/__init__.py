"""Executes reassignment plans. All state is in the cluster, so a killed command can just be rerun."""
