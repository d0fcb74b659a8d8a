"""Code that several commands or tools use."""
