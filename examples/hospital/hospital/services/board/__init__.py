"""The ward board: beds, pulses, alerts and timelines, built only from events."""
