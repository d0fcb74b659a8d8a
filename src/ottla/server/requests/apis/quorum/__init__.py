"""APIs of the metadata quorum and of controllers."""
