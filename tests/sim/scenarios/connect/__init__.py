"""Connect workers on a simulated cluster."""
