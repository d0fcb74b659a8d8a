"""Running an application as a program: its command line, worker processes and reset tool."""
