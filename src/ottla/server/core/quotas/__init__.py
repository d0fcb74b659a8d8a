"""The pure core for client quotas, which measures usage and computes throttle times."""
