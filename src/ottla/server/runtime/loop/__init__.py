"""The clock, timers and background tasks of a node."""
