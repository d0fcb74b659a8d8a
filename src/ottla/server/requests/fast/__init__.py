"""Fast paths for repeated produce, fetch and heartbeat requests. The general paths are in `apis/`."""
