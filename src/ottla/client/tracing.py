"""OpenTelemetry tracing. Record headers carry the trace context from producer to consumer.

Spans follow OpenTelemetry's messaging conventions, and never contain keys, values or error messages.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import wraps
from inspect import iscoroutinefunction
from typing import Any, TypeVar, cast

from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.producer.appender import Headers, as_headers
from ottla.extras import needs_extra
from ottla.protocol.records.records import Header

with needs_extra("tracing"):
    from opentelemetry import propagate, trace
    from opentelemetry.context import Context

__all__ = ["processing", "traced"]

Handler = TypeVar("Handler", bound=Callable[[Any], Any])
_tracer = trace.get_tracer("ottla.client")


def processing(record: ConsumerRecord[Any, Any]) -> AbstractContextManager[object]:
    """Return a span that covers processing a record, and continues the producer's trace.

    Example:
        ```
        async for record in consumer:
            with processing(record):
                await admit(record.value)
        ```
    """
    carrier = {name: value.decode(errors="replace") for name, value in record.headers if value is not None}
    position = {
        "messaging.destination.partition.id": str(record.partition),
        "messaging.kafka.offset": record.offset,
    }
    return _span("process", record.topic, trace.SpanKind.CONSUMER, propagate.extract(carrier), position)


def traced(handler: Handler) -> Handler:
    """Decorate a record handler, plain or `async`, so that each call runs in a `processing` span.

    Example:
        ```
        await consumer.process(traced(admit))
        ```
    """

    async def await_in_span(record: ConsumerRecord[Any, Any]) -> Any:
        with processing(record):
            return await handler(record)

    def call_in_span(record: ConsumerRecord[Any, Any]) -> Any:
        with processing(record):
            return handler(record)

    is_async = iscoroutinefunction(handler) or iscoroutinefunction(type(handler).__call__)
    return cast(Handler, wraps(handler)(await_in_span if is_async else call_in_span))


@contextmanager
def producer_span(operation: str, topic: str, headers: Headers) -> Iterator[Sequence[Header]]:
    """Open a producer span for a `send` or `create` operation.

    Yields the headers with the span's trace context added, replacing any earlier context.
    """
    headers = as_headers(headers)
    with _span(operation, topic, trace.SpanKind.PRODUCER, None, {}):
        carrier = dict[str, str]()
        propagate.inject(carrier)
        kept = [header for header in headers if header[0] not in carrier]
        yield [*kept, *((name, value.encode()) for name, value in carrier.items())]


@contextmanager
def _span(
    operation: str, topic: str, kind: trace.SpanKind, parent: Context | None, more: dict[str, Any]
) -> Iterator[trace.Span]:
    attributes = {
        "messaging.system": "kafka",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": topic,
    }
    with _tracer.start_as_current_span(
        f"{operation} {topic}",
        parent,
        kind,
        attributes | more,
        record_exception=False,
        set_status_on_exception=False,
    ) as span:
        try:
            yield span
        except Exception as error:
            span.set_attribute("error.type", type(error).__name__)
            span.set_status(trace.StatusCode.ERROR)
            raise
