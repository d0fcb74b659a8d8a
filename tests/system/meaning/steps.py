"""Configures each transformation so that it touches every field it can, and says what must come out.

A recipe takes a key or a value, as `Facts` describes it. It yields the transformation's settings, the
expected result, and any further transformations that put the result back where readers can see it.
"""

from dataclasses import dataclass, replace
from datetime import UTC, date, datetime, time
from zoneinfo import ZoneInfo

from tests.system.meaning.facts import STAY, Facts, Hl7, Payload, as_text

_MADRID = "Europe/Madrid"


@dataclass(frozen=True)
class Step:
    """A chain of transformations, each a dict of settings, with the facts that it must lead to."""

    name: str
    chain: list[dict]
    facts: Facts


def _scalars(row):
    if not isinstance(row, dict):
        return {}
    return {
        name: item for name, item in row.items() if item is not None and not isinstance(item, dict | list)
    }


# --- transformations with a variant for keys and one for values ----------------------------------


def _cast(row):
    if scalars := _scalars(row):
        yield "", {"spec": ",".join(f"{name}:string" for name in scalars)}, row | as_text(scalars)
    if decimals := {name: row[name] for name in ("weight", "dose", "total") if name in scalars}:
        spec = ",".join(f"{name}:float64" for name in decimals)
        yield "to float", {"spec": spec}, row | {name: float(item) for name, item in decimals.items()}


def _extract_field(row):
    for name, item in row.items() if isinstance(row, dict) else ():
        if item is not None:
            yield name, {"field": name}, item


def _flatten(row):
    def flat(fields, prefix=""):
        for name, item in fields.items():
            if isinstance(item, dict):
                yield from flat(item, f"{prefix}{name}_")
            else:
                yield prefix + name, item

    if isinstance(row, dict):
        yield "", {"delimiter": "_"}, dict(flat(row))


def _hoist_field(row):
    if row is not None:
        yield "", {"field": "inner"}, {"inner": row}


def _insert_field(row):
    if isinstance(row, dict):
        yield "", {"static.field": "site", "static.value": "007"}, row | {"site": "007"}


def _mask_field(row):
    if "patient" in _scalars(row):
        yield "", {"fields": "patient", "replacement": "000"}, row | {"patient": "000"}


def _replace_field(row):
    """Give each field its neighbour's name, so that a type that stays with a name does harm."""
    if isinstance(row, dict) and "op" not in row:
        renames = dict(zip(row, [*row, "first"][1:], strict=True))
        renamed = {renames[name]: item for name, item in row.items()}
        yield "", {"renames": ",".join(f"{old}:{new}" for old, new in renames.items())}, renamed


def _set_schema_metadata(row):
    if isinstance(row, dict):
        yield "", {"schema.name": "Stay"}, row


def _timestamp_converter(row):
    for name, item in _scalars(row).items():
        settings = {"field": name, "target.type": "string", "timezone": _MADRID}
        if isinstance(item, datetime):
            local = item.astimezone(ZoneInfo(_MADRID)) if item.tzinfo else item
            pattern = {"format": "dd/MM/yyyy HH:mm"} | ({} if item.tzinfo else {"timezone": None})
            yield name, settings | pattern, row | {name: f"{local:%d/%m/%Y %H:%M}"}
            instant = item.replace(tzinfo=item.tzinfo or ZoneInfo(_MADRID)).astimezone(UTC)
            yield f"{name} to Timestamp", settings | {"target.type": "Timestamp"}, row | {name: instant}
        elif isinstance(item, time):
            yield name, settings | {"format": "HH:mm"}, row | {name: f"{item:%H:%M}"}
        elif isinstance(item, date):
            yield name, settings | {"format": "dd/MM/yyyy"}, row | {name: f"{item:%d/%m/%Y}"}


def _on_part(recipe, part):
    def steps(name, facts):
        for label, settings, result in recipe(getattr(facts, part)):
            yield Step(
                f"{name} {label}".strip(), [{"type": name, **settings}], replace(facts, **{part: result})
            )

    return steps


def _header_from(part):
    def steps(name, facts):
        row = getattr(facts, part)
        if scalars := _scalars(row):
            names = ",".join(scalars)
            settings = {"type": name, "fields": names, "headers": names, "operation": "copy"}
            yield Step(name, [settings], replace(facts, headers=as_text(scalars)))

    return steps


# --- other transformations -----------------------------------------------------------------------


def _value_to_key(name, facts):
    for field, item in _scalars(facts.value).items():
        if field == "note":
            continue  # too long for an address
        chain = [{"type": name, "fields": field}, {"type": "ExtractField$Key", "field": field}]
        yield Step(f"{name} {field}", chain, replace(facts, key=item))
        yield Step(f"{name} struct of {field}", chain[:1], replace(facts, key={field: item}))


def _new_record_state(name, facts):
    if isinstance(facts.value, dict) and "after" in facts.value:
        value = facts.value["after"] | {"__op": facts.value["op"]}
        yield Step(name, [{"type": name, "add.fields": "op"}], replace(facts, value=value))


def _event_router(name, facts):
    """Treat a captured table as an outbox, whose other columns become headers."""
    if isinstance(facts.value, dict) and "after" in facts.value:
        row = facts.value["after"]
        columns = {field: item for field, item in _scalars(row).items() if field != "patient"}
        settings = {
            "type": name,
            "route.by.field": "patient",
            "table.field.event.id": "bed",
            "table.field.event.key": "patient",
            "table.field.event.payload": "patient",
            "table.fields.additional.placement": ",".join(f"{field}:header" for field in columns),
        }
        patient = row["patient"]
        yield Step(name, [settings], replace(facts, key=patient, value=patient, headers=as_text(columns)))


def _extract_hl7_fields(name, facts):
    if isinstance(facts.value, Hl7):
        settings = {
            "type": name,
            "fields": "patient:PID-3.1,born:PID-7,admitted:PV1-44",
            "dates": "born",
            "timestamps": "admitted",
            "timezone": _MADRID,
        }
        row = {field: STAY[field] for field in ("patient", "born", "admitted")}
        yield Step(name, [settings], replace(facts, value=row))


def _set_hl7_field(name, facts):
    if isinstance(facts.value, Hl7):
        message = Hl7(facts.value.text.replace("Doe^", "007^"))
        yield Step(name, [{"type": name, "field": "PID-5.1", "value": "007"}], replace(facts, value=message))


def _harmless(**settings):
    """Return the recipe for a transformation that touches no field, and so must change none."""

    def steps(name, facts):
        own = {key.replace("_", "."): value for key, value in settings.items()}
        yield Step(name, [{"type": name, **own}], facts)

    return steps


_WITH_VARIANTS = {
    "Cast": _cast,
    "ExtractField": _extract_field,
    "Flatten": _flatten,
    "HoistField": _hoist_field,
    "InsertField": _insert_field,
    "MaskField": _mask_field,
    "ReplaceField": _replace_field,
    "SetSchemaMetadata": _set_schema_metadata,
    "TimestampConverter": _timestamp_converter,
}
RECIPES = {
    **{
        f"{name}${part.title()}": _on_part(recipe, part)
        for name, recipe in _WITH_VARIANTS.items()
        for part in ("key", "value")
    },
    **{f"HeaderFrom${part.title()}": _header_from(part) for part in ("key", "value")},
    "ValueToKey": _value_to_key,
    "ExtractNewRecordState": _new_record_state,
    "EventRouter": _event_router,
    "ExtractHl7Fields": _extract_hl7_fields,
    "SetHl7Field": _set_hl7_field,
    "DropHeaders": _harmless(headers="__ottla.key.types,__ottla.value.types"),
    "Filter": _harmless(predicate="tombstone"),
    "InsertHeader": _harmless(header="site", value_literal="007"),
    "RegexRouter": _harmless(regex="unknown", replacement="unused"),
    "TimestampRouter": _harmless(topic_format="${topic}"),
}
"""The recipe for each built-in transformation, by its short name."""
NO_STEP = "no transformation"


def steps_for(facts):
    """Yield every step that applies to a record, starting with none at all."""
    yield Step(NO_STEP, [], facts)
    for name, recipe in RECIPES.items():
        if not (isinstance(facts.value, Hl7 | Payload) and name == "HoistField$Value"):
            yield from recipe(name, facts)


def chain_settings(chain, first=None):
    """Return a connector's settings for a chain, which follows the transformations in `first`."""
    first = first or {}
    aliases = [*filter(None, [first.get("transforms")]), *(f"t{index}" for index in range(len(chain)))]
    settings = {
        f"transforms.t{index}.{key}": value
        for index, step in enumerate(chain)
        for key, value in step.items()
        if value is not None
    }
    predicates = {"predicates": "tombstone", "predicates.tombstone.type": "RecordIsTombstone"}
    return first | settings | predicates | {"transforms": ",".join(aliases)}
