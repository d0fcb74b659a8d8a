"""The admin's methods that need several nodes or several requests."""
