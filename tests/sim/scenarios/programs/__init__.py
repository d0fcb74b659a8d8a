"""Random programs over the public API of the client, which are interrupted at each `await`."""
