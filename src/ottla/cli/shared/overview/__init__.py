"""Shared parts of the overview commands, such as `ottla topics`: options, output and repetition."""
