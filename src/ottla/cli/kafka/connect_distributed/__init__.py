"""connect-distributed.sh."""
