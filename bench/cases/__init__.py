"""Benchmark cases, grouped by subject. Each function measures one row of the results."""
