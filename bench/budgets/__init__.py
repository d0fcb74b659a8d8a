"""Performance budgets that don't depend on the speed of the machine: `make budgets`."""
