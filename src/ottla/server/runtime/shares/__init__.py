"""Share groups on the leaders of their partitions."""
