"""Every kind of reader, against a dependency that fails in part."""
