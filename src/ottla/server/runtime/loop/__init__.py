"""A node's clock, timers and background tasks, and helpers for sharing the event loop.

`Clock` reads the time, `Deadlines` runs the timers, and `Tasks` supervises the background coroutines. To keep
requests responsive, long computations either run in short steps (`StepQueue`, `FairShare`, `disk_steps`) or
move to threads (`Workers`).
"""
