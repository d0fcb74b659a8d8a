"""The client programs that benchmarks run in their own processes, and their sample records."""
