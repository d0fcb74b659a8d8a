"""Runs the hospital on one machine, injects faults, and checks that nothing is lost.

In production, your platform would run the services instead. Start with `deployment.py`, where `Deployment`
lists the programs and starts them in order. `faults.py` contains the ways to break them, and `check.py`
verifies the results.
"""
