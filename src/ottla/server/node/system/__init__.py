"""A node's use of Python and the operating system: logging, garbage collection, signals and addresses."""
