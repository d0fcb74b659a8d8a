"""A hospital of event-driven services. Start reading with `events.py`."""
