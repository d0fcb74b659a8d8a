"""Metrics of all components. Counters stay attributes of the working objects until a collector reads them."""
