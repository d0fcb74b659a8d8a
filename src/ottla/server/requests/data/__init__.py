"""The parts of produce and fetch requests that several handlers share."""
