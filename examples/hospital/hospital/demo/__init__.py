"""Runs the hospital on one machine, breaks it, and checks it. In production, your platform does this."""
