"""Windows, joins and timers after a repartition."""
