"""Prevents writing with schemas that have Confluent data contract rules.

None of the serdes apply these rules.
"""

from ottla.client.schemas.rest_client import SchemaResponse
from ottla.client.serdes.serde import RegistryError


def without_rules(found: SchemaResponse) -> SchemaResponse:
    """Return `found` unchanged, or raise RegistryError if it has a rule for writers, such as ENCRYPT."""
    groups = [(found.rule_set or {}).get(name) for name in ("domainRules", "encodingRules")]
    for rule in (rule for group in groups if isinstance(group, list) for rule in group):
        if isinstance(rule, dict) and not rule.get("disabled") and rule.get("mode") != "READ":
            raise RegistryError(
                f"The schema has the rule {rule.get('name')} of type {rule.get('type')}, which Ottla can't "
                "apply. Write with one of Confluent's serializers, or disable the rule."
            )
    return found
