"""The checkers that only the scenarios use."""
