"""Code that the handlers of produce and fetch requests share with the fast paths."""
