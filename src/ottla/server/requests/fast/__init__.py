"""Fast paths for repeated produce and heartbeat requests. The general paths are in `apis/`."""
