"""connect-standalone.sh."""
