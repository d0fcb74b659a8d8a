"""Tests for windows, joins and timers after a repartition."""
