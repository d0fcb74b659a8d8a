"""One module for each kind of stored data. The tests find new modules by themselves.

Each module defines a generator, which the upgrade interrupts:

    def store_and_check(site: Site) -> Iterator[None]:
        ...  # store something: all nodes, commands and programs run an earlier release
        yield
        ...  # check that nothing is lost or repeated: they now run the current code

Each kind runs once for every earlier release. Where these differ, check `site.release.version`.

All kinds share one cluster, so choose your own names for topics and groups, and finish by running all the
tests. While you work, run one kind by itself:

    make nightly ARGS='tests/system/upgrade -k "alone and streams"'
"""
