"""Counts the calls that Connect's Avro converter makes for one change event."""

from bench.budgets.calls import Calls, count_calls
from ottla.connect import Schema, Type
from ottla.connect.converters.registered.avro import AvroConverter
from ottla.sim.cluster.members import Members
from ottla.sim.loop import context_of

_HOST = "application"
_TEXT = Schema(Type.STRING)
_LONG = Schema(Type.INT64)
_COLUMNS = {
    "id": _LONG,
    "ward": _TEXT.as_optional(),
    "pulse": Schema(Type.INT16, optional=True),
    "temperature": Schema(Type.FLOAT64, optional=True),
    "note": _TEXT.as_optional(),
}
_ROW = Schema(Type.STRUCT, optional=True, name="readings.Value", fields=_COLUMNS)
_SOURCE = Schema(
    Type.STRUCT,
    fields={"table": _TEXT, "lsn": _LONG, "snapshot": Schema(Type.STRING, optional=True, default="false")},
)
_ENVELOPE = Schema(Type.STRUCT, fields={"before": _ROW, "after": _ROW, "source": _SOURCE, "op": _TEXT})
_EVENT = {
    "before": None,
    "after": {"id": 1, "ward": "intensive care", "pulse": 72, "temperature": 36.8, "note": None},
    "source": {"table": "readings", "lsn": 24_023_128, "snapshot": "false"},
    "op": "c",
}


async def connect_avro(_: Members) -> Calls:
    """Serialize an event with nested structs, optional fields and a default."""
    converter = AvroConverter.from_properties({"schema.registry.url": "mock://budgets"})
    converter.serialize("readings", _ENVELOPE, _EVENT)  # registers the schema
    with count_calls({_HOST}, per=1) as calls:
        context_of(_HOST).run(converter.serialize, "readings", _ENVELOPE, _EVENT)
    return calls
