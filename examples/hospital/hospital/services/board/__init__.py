"""The ward board, which shows beds, pulses, alerts and timelines built entirely from events."""
