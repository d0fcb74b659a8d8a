"""Simulates a whole cluster, with planned faults and checkers that compare its nodes.

`members.create_cluster` sets up the machines, `plan.draw_plan` generates a list of faults from the seed, and
`fault_injector.FaultInjector` injects them. The `*_checker` modules verify ISRs, log start offsets and
consumer groups. Start with `plan.Kind`, which lists everything that can go wrong.
"""
