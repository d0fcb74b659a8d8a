"""Makes the running tasks equal to the stored configurations, on one worker or on several."""
