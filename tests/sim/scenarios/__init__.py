"""The simulated worlds: their workloads, faults and checkers. `ottla.sim` runs their nodes."""
