"""Performance budgets that don't depend on the machine's speed: `make budgets`."""
