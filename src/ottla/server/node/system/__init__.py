"""Sets up the process that a node runs in: logging, garbage collection, signals and addresses."""
