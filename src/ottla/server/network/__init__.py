"""The network layer: listeners, client connections, and the limits that protect a node from overload.

Start with `Connection` in `connection`, which splits the incoming bytes into request frames, passes them to
its listener's `Pipeline`, and writes the responses in order. `Acceptor` binds the listeners and applies the
connection limits. `LoopBatch` and `FairScheduler` share the event loop's time among connections, while
`RequestMemory` and `AuthenticationMemory` bound the memory that clients can tie up.
"""
