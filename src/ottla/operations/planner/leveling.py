"""The generic loop that balances any kind of load: replicas, bytes or leaders."""

from collections.abc import Callable, Mapping


def sample_size(partition_count: int) -> int:
    """Return how many candidates a transfer compares.

    A transfer compares all candidates in a small cluster, but only a few in a large one.
    """
    return max(200_000 // max(partition_count, 1), 3)


def level(loads: Mapping[int, int], transfer: Callable[[int, int], bool], tolerance: float = 1) -> bool:
    """Shift load from the heaviest brokers to the lightest, and return whether anything moved.

    `transfer(source, destination)` is called for brokers whose loads differ by more than `tolerance`. It must
    either narrow the difference between their entries in `loads`, or return False. If it returns False, that
    pair of brokers isn't tried again.
    """
    sources = {broker: set(loads) for broker in loads}
    has_shifted = False
    while sources:
        destination = min(sources, key=loads.__getitem__)
        source = max(sources[destination], key=loads.__getitem__)
        if loads[source] - loads[destination] <= tolerance:
            del sources[destination]
        elif transfer(source, destination):
            has_shifted = True
        else:
            sources[destination].remove(source)
    return has_shifted
