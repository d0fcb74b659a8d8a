"""Bugs to plant in production code, one file per area. The simulation must catch every one."""
