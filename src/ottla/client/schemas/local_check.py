"""Checks compatibility locally, because a registry can't parse a schema with unregistered references."""

from collections.abc import Iterable, Iterator, Mapping

from ottla.client.schemas.references import with_references
from ottla.client.schemas.rest_client import RegistryClient, subject_path
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.serdes.serde import RegistryError
from ottla.schemas.conflicts import Budget
from ottla.schemas.errors import Code
from ottla.schemas.parsed import Parsed
from ottla.schemas.subjects.compatibility import conflicts_with, conflicts_with_history
from ottla.schemas.subjects.config import Config


def find_incompatibilities(
    client: RegistryClient, subject: str, schema: ResolvedSchema, rules: Mapping[str, str]
) -> list[str]:
    """Return the reasons why `schema` can't be the subject's next version.

    The settings in `rules` override the subject's configuration.
    """
    try:
        numbers = client.call("GET", f"{subject_path(subject)}/versions", list[int])
    except RegistryError as error:
        if error.error_code != Code.SUBJECT_NOT_FOUND:
            raise
        return []

    config = Config.of(
        client.call("GET", f"{subject_path(subject, 'config')}?defaultToGlobal=true", dict) | rules
    )
    budget = Budget()
    new = parsed(schema)

    def load(versions: Iterable[int]) -> Iterator[tuple[int, Parsed]]:
        for number in versions:
            yield number, parsed(with_references(client.version(subject, number), client.version))

    return [
        text
        for number, old in load(config.compared(numbers))
        for text in conflicts_with(new, old, number, config, budget)
    ] or conflicts_with_history(new, load(reversed(numbers)), config, budget)
