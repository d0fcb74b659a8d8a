"""Decides whether a reader's JSON Schema allows every value that a writer's schema allows.

The check is conservative, so a result of "compatible" is always right. Keywords that are hard to reason
about, such as `not`, are only compared with the same keyword in the other schema.
"""

from collections.abc import Iterable, Iterator
from itertools import product
from math import inf
from typing import Any, Final

from ottla.schemas.assumptions import ComparisonCache
from ottla.schemas.conflicts import PATH_LENGTH_MAX, Budget, Conflict
from ottla.schemas.json_schema import rules
from ottla.schemas.json_schema.cases import Case, cases_of, item_schema, property_schemas
from ottla.schemas.json_schema.limits import LIMITS, satisfies_limit
from ottla.schemas.json_schema.nodes import ANYTHING, NOTHING, TYPES, Node, flatten_nodes

_PAIRWISE: Final = {
    **dict.fromkeys(("not", "if", "metaschema"), TYPES),
    "contains": ("array",),
    **dict.fromkeys(("propertyNames", "dependentRequired", "dependentSchemas"), ("object",)),
}
"""The keywords that are compared with the same keyword in the writer, mapped to the JSON types that they
apply to."""
_STRING: Final = Node(type=frozenset({"string"}))
_UNEVALUATED: Final = {"object": "unevaluatedProperties", "array": "unevaluatedItems"}
"""For each type, the keyword whose meaning depends on all the other keywords in its node."""


def compare(reader: Node, writer: Node, budget: Budget, *, is_lenient: bool) -> list[Conflict]:
    """Return the reasons why `reader` doesn't allow everything that `writer` allows."""
    return _Comparison(budget, is_lenient).conflicts(reader, [writer], "$")


class _Comparison:
    def __init__(self, budget: Budget, is_lenient: bool) -> None:
        self._budget = budget
        self._is_lenient = is_lenient
        self._assumptions = ComparisonCache(budget)
        self._equalities = ComparisonCache(budget)
        self._is_checking_ambiguity = False

    def conflicts(self, reader: Node, writers: Iterable[Node], path: str) -> list[Conflict]:
        """Return the conflicts between `reader` and the values that satisfy all schemas in `writers`."""
        parts = flatten_nodes(writers, self._budget)
        path = path[:PATH_LENGTH_MAX]
        self._budget.spend(len(parts))

        def compare_cases() -> Iterator[Conflict]:
            if reader and not any(self._is_equal(reader, part) for part in parts):
                for case in cases_of(parts, self._budget):
                    yield from self._compare_case(reader, case, path)

        return self._assumptions.conflicts((reader, parts), compare_cases)

    def _compare_case(self, reader: Node, case: Case, path: str) -> list[Conflict]:
        pair = reader, case.parts, case.type, case.json
        return self._assumptions.conflicts(pair, lambda: self._compare(reader, case, path))

    def _compare(self, reader: Node, case: Case, path: str) -> Iterator[Conflict]:
        self._budget.spend(len(case.parts))
        if case.type not in reader.get("type", TYPES):
            yield rules.TYPE.at(path, type=case.type)
            return

        if "enum" in reader and case.json not in reader["enum"]:
            yield rules.VALUE.at(path, value=case.json or f"any {case.type}")
        for keyword in LIMITS.get(case.type, ()):
            if keyword in reader and not satisfies_limit(case, keyword, reader[keyword]):
                yield rules.LIMIT.at(path, limit=f"{keyword}: {reader[keyword]}")
        for subschema in reader.get("allOf", ()):
            yield from self._compare_case(subschema, case, path)
        for keyword in ("anyOf", "oneOf"):
            if keyword in reader and not any(
                self._is_equal(reader[keyword], part.get(keyword)) for part in case.parts
            ):
                yield from self._compare_branches(
                    reader[keyword], case, path, is_exclusive=keyword == "oneOf"
                )

        if case.type == "object":
            yield from self._compare_properties(reader, case, path)
        elif case.type == "array":
            yield from self._compare_items(reader, case, path)
        yield from self._compare_pairwise(reader, case, path)

    def _compare_items(self, reader: Node, case: Case, path: str) -> Iterator[Conflict]:
        for index in range(1 + max(len(node.get("prefixItems", ())) for node in (reader, *case.parts))):
            writers = (item_schema(part, index) for part in case.parts)
            yield from self.conflicts(item_schema(reader, index), writers, f"{path}[]")

    def _compare_branches(
        self, branches: list[Node], case: Case, path: str, *, is_exclusive: bool
    ) -> list[Conflict]:
        closest: list[Conflict] = []
        for branch in sorted(branches, key=lambda branch: not self._can_overlap(branch, case)):
            if not (conflicts := self._compare_case(branch, case, path)):
                is_checked = is_exclusive and not self._is_lenient
                others = branches.copy()
                others.remove(branch)
                return [rules.AMBIGUOUS.at(path)] * (is_checked and self._is_ambiguous(others, case, path))
            closest = closest or conflicts
        return closest or [rules.TYPE.at(path, type=case.type)]

    def _compare_properties(self, reader: Node, case: Case, path: str) -> Iterator[Conflict]:
        required = case.required
        declared = dict.fromkeys(case.declared)
        self._budget.spend(len(reader.get("required", ())) // 10)
        for name in sorted(reader.get("required", frozenset()) - required):
            yield rules.REQUIRED.at(f"{path}.{name}")

        for name in declared | reader.get("properties", {}):
            self._budget.spend(len(case.parts))
            writers = case.property_schemas(name)
            is_unknown = (
                name not in declared and name not in required and not flatten_nodes(writers, self._budget)
            )
            for subschema in (
                ()
                if is_unknown and self._is_lenient
                else property_schemas(reader, name, self._budget, is_certain=False)
            ):
                conflicts = self.conflicts(subschema, writers, f"{path}.{name}")
                if conflicts and (subschema is NOTHING or is_unknown):
                    conflicts = [
                        (rules.OPEN_WRITER if is_unknown else rules.CLOSED_READER).at(f"{path}.{name}")
                    ]
                yield from conflicts
        yield from self._compare_undeclared(reader, case, path)

    def _compare_undeclared(self, reader: Node, case: Case, path: str) -> Iterator[Conflict]:
        """Compare the properties that neither schema declares.

        A pattern of None stands for the properties that don't match any pattern.
        """
        patterns = reader.get("patternProperties", {})
        for pattern, ours in [*patterns.items(), (None, reader.get("additionalProperties", ANYTHING))]:
            for writers in product(*(_undeclared_schemas(part, pattern, patterns) for part in case.parts)):
                self._budget.spend(len(patterns))
                is_open = not flatten_nodes(writers, self._budget)
                if not (is_open and self._is_lenient and case.declared):
                    conflicts = self.conflicts(ours, writers, f"{path}.*")
                    yield from (
                        [rules.CLOSED.at(path)] if conflicts and (is_open or ours is NOTHING) else conflicts
                    )

    def _compare_pairwise(self, reader: Node, case: Case, path: str) -> Iterator[Conflict]:
        for keyword, types in _PAIRWISE.items():
            writers = (part for part in case.parts if keyword in part)
            is_used = case.type in types and keyword in reader
            if is_used and not any(self._is_implied(keyword, reader, writer, path) for writer in writers):
                yield rules.CHANGED.at(path, keyword=keyword)
        keyword = _UNEVALUATED.get(case.type, "")
        if reader.get(keyword) and not any(self._is_equal(reader, part) for part in case.parts):
            yield rules.CHANGED.at(path, keyword=keyword)

    def _is_implied(self, keyword: str, reader: Node, writer: Node, path: str) -> bool:
        """Return whether every value that satisfies the writer's keyword also satisfies the reader's."""

        def allows(wider: Node, *narrower: Node) -> bool:
            return not self.conflicts(wider, narrower, path)

        ours = reader[keyword]
        theirs = writer[keyword]
        match keyword:
            case "not":
                return allows(theirs, ours)
            case "if":
                arms = ((reader.get(arm, ANYTHING), writer.get(arm, ANYTHING)) for arm in ("then", "else"))
                return self._is_equal(ours, theirs) and all(allows(*pair) for pair in arms)
            case "contains":
                has_enough = reader.get("minContains", 1) <= writer.get("minContains", 1)
                has_few_enough = "maxContains" not in reader or (
                    reader["maxContains"] >= writer.get("maxContains", inf) and allows(theirs, ours)
                )
                return has_enough and has_few_enough and allows(ours, theirs)
            case "propertyNames":
                return allows(ours, theirs, _STRING)
            case "dependentRequired":
                self._budget.spend(sum(map(len, ours.values())) // 10)
                return all(names <= theirs.get(name, frozenset()) for name, names in ours.items())
            case "dependentSchemas":
                return all(allows(schema, theirs.get(name, ANYTHING)) for name, schema in ours.items())
        return bool(ours == theirs)

    def _is_ambiguous(self, others: Iterable[Node], case: Case, path: str) -> bool:
        """Return whether one of the case's values could also match another branch of a `oneOf`.

        A value doesn't count if it would also match two branches of the writer's `oneOf`, because the writer
        can't produce such a value.
        """
        overlapping = [branch for branch in others if self._can_overlap(branch, case)]
        # Don't nest this check: the inner check could rely on the outer check's assumed result, which would
        # be circular.
        if not overlapping or self._is_checking_ambiguity:
            return bool(overlapping)

        self._is_checking_ambiguity = True
        is_ambiguous = any(
            all(self.conflicts(excluded, [*case.parts, branch], path) for excluded in case.excluded)
            for branch in overlapping
        )
        self._is_checking_ambiguity = False
        return is_ambiguous

    def _can_overlap(self, reader: Node, case: Case, *, is_nested: bool = False) -> bool:
        """Return whether `reader` might allow any of the case's values.

        The result is only False if types or discriminators show that `reader` rejects the whole case.
        """
        for ours in cases_of([reader], self._budget):
            if ours.type != case.type or (ours.json and case.json and ours.json != case.json):
                continue
            names = () if is_nested or case.type != "object" else ours.required | case.required | case.tags
            if all(self._can_share(ours, case, name) for name in names):
                return True
        return False

    def _can_share(self, ours: Case, theirs: Case, name: str) -> bool:
        reader = Node(allOf=ours.property_schemas(name))
        cases = cases_of(theirs.property_schemas(name), self._budget)
        return any(self._can_overlap(reader, nested, is_nested=True) for nested in cases)

    def _is_equal(self, ours: Any, theirs: Any) -> bool:
        """Return whether two nodes or keyword values are equal, ignoring annotations."""
        if isinstance(ours, Node) and isinstance(theirs, Node):
            differs = [rules.CHANGED.at("")]
            return not self._equalities.conflicts(
                (ours, theirs), lambda: [] if self._is_equal(dict(ours), dict(theirs)) else differs
            )
        if isinstance(ours, dict) and isinstance(theirs, dict):
            self._budget.spend(len(ours) // 20)
            return ours.keys() == theirs.keys() and all(self._is_equal(v, theirs[k]) for k, v in ours.items())
        if isinstance(ours, list) and isinstance(theirs, list):
            return len(ours) == len(theirs) and all(map(self._is_equal, ours, theirs))
        self._budget.spend(len(ours) // 100 if isinstance(ours, frozenset) else 0)
        return bool(ours == theirs)


def _undeclared_schemas(writer: Node, pattern: str | None, read_patterns: dict[str, Node]) -> list[Node]:
    """Return the writer's schemas that can apply to an undeclared property that matches `pattern`."""
    own = writer.get("patternProperties", {})
    if pattern in own:
        return [own[pattern]]
    possible = [schema for other, schema in own.items() if pattern is not None or other not in read_patterns]
    return [*possible, writer.get("additionalProperties", ANYTHING)]
