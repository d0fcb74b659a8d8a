"""An example hospital built from event-driven services.

Start with `events.py`, which defines every event and topic. The services themselves are in `services`.
`world` simulates the patients and equipment, and `demo` runs everything on one machine.
"""
