"""Pure decisions of client quotas: who used how much, and for how long a client must wait."""
