"""State that a service keeps in a topic."""
