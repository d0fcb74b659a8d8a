"""Real nodes with the settings for production lose their process, power, network or disk."""
