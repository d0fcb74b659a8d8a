"""Simulation of a backup that follows a failing cluster, and of the restore of each of its points."""
