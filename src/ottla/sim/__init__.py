"""A deterministic simulation that runs real nodes on a simulated event loop, network and disk.

Time is virtual and all randomness comes from one seed, so any failure can be reproduced exactly.

Start with `world.SimWorld`, which owns the event loop and the network, and `machine.SimMachine`, which runs a
node and can kill it or cut its power. `invariants.py` lists the rules that `checkers` verifies. `cluster`
injects planned faults into several nodes, and `streams` does the same for stream processing applications.
"""
