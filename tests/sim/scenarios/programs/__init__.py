"""Random programs that exercise the client's public API and are interrupted at each `await`."""
