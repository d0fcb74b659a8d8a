"""What every client needs from its process: background tasks, an orderly close, time and randomness."""
