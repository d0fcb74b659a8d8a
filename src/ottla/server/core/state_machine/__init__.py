"""What replicated state machines share: commands, deferred results and persistent maps."""
