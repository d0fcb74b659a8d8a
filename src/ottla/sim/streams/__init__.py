"""Runs `ottla.streams` applications in a simulation, while their processes and brokers fail."""
