"""Code for validating and changing configuration, shared by several APIs."""
