"""The state of a cluster and its problems, for the command line and the console. No rendering."""
