"""What the numbers and strings in fields mean, for all sinks and database sources."""
