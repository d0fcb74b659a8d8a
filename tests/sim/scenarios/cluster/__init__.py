"""The worlds with three controllers and three brokers, and their workloads and checkers."""
