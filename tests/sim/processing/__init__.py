"""Generated histories of whole consumer groups that use `Consumer.process`, and a judge for them."""
