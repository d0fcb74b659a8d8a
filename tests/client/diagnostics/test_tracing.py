"""One trace follows a record from its producer to its handler."""

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from ottla.client import ConsumerRecord
from ottla.client.blocking import Consumer, Producer
from ottla.client.tracing import processing, traced


@pytest.fixture
def exporter() -> Iterator[InMemorySpanExporter]:
    if not isinstance(trace.get_tracer_provider(), TracerProvider):  # a process can set it only once
        trace.set_tracer_provider(TracerProvider())
    provider: Any = trace.get_tracer_provider()
    spans = InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    yield spans
    spans.clear()


@pytest.mark.parametrize(("method", "operation"), [("send", "send"), ("enqueue", "create")])
def test_a_handler_continues_the_producer_trace(
    ottla_servers: str, topic: str, exporter: InMemorySpanExporter, method: str, operation: str
) -> None:
    with Producer(bootstrap_servers=ottla_servers, enable_tracing=True) as producer:
        producer.partitions_for(topic)
        with trace.get_tracer("ward").start_as_current_span("request"):
            getattr(producer, method)(topic, "72", headers=[("traceparent", b"of an older record")])
    with Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
        consumer.process(traced(lambda record: consumer.stop()))
    written, request, handled = exporter.get_finished_spans()
    assert (written.name, handled.name) == (f"{operation} {topic}", f"process {topic}")
    assert written.parent is not None
    assert handled.parent is not None
    assert (written.parent.span_id, handled.parent.span_id) == (
        request.context.span_id,
        written.context.span_id,
    )


def test_a_span_records_the_error_class_but_not_the_message(exporter: InMemorySpanExporter) -> None:
    record = ConsumerRecord(
        "results", 0, 7, 0, b"ana", b"HIV positive", (("traceparent", b"\xff"), ("a", None))
    )
    with pytest.raises(ValueError, match="HIV"), processing(record):
        raise ValueError(record.value)
    (span,) = exporter.get_finished_spans()
    assert "ValueError" in span.to_json()
    assert "HIV" not in span.to_json()


def test_an_async_callable_object_runs_in_its_span(exporter: InMemorySpanExporter) -> None:
    class Handler:
        async def __call__(self, record: ConsumerRecord[Any, Any]) -> bool:
            return trace.get_current_span().is_recording()

    assert asyncio.run(traced(Handler())(ConsumerRecord("results", 0, 7, 0, None, None, ())))
