"""`ottla consumer-perf-test`: measure how fast a consumer reads records (kafka-consumer-perf-test.sh)."""

import asyncio
import sys
from typing import Final

from ottla.cli.clients.client_properties import key_values, read_properties
from ottla.cli.java.date_format import date_pattern
from ottla.cli.java.exceptions import IllegalArgument, JavaException, ToolExit, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError

_ABOUT: Final = "This tool is used to verify the consumer performance."
_RATES: Final = (
    "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, "
    "rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
)
_INTERVAL_MS = 5_000
_TIMEOUT_MS = 10_000


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse_or_exit(arguments)
        _check(usage, options, arguments)
        if not options.has("hide-header"):
            first = "time, threadId" if options.has("show-detailed-stats") else "start.time, end.time"
            sys.stdout.write(f"{first}, {_RATES}\n")
        _measure(options)
    except ToolExit as ended:
        return ended.code
    except (ApiError, ConfigException, JavaException) as error:
        sys.stdout.flush()
        print_error(error)
        return 1
    return 0


def _check(usage: Usage, options: Options, arguments: list[str]) -> None:
    usage.maybe_print_help_or_version(options, arguments, _ABOUT)
    usage.require(options, "bootstrap-server")
    usage.require_one(options, "include", "topic")
    usage.require_one(options, "messages", "num-records")
    usage.exclude(options, "consumer.config", "command-config")

    for old, new in (("messages", "num-records"), ("consumer.config", "command-config")):
        if options.has(old):
            sys.stdout.write(f"Warning: --{old} is deprecated. Use --{new} instead.\n")
    if options.has("print-metrics"):
        sys.stderr.write(
            "--print-metrics is not supported: Ottla's client only sends its metrics to the brokers.\n"
        )
        raise ToolExit(1)


def _measure(options: Options) -> None:
    from ottla.cli.java.regex import java_pattern
    from ottla.cli.kafka.consumer_perf_test.reading import Test, measure

    properties = _properties(options)
    records = options.number("messages") if options.has("messages") else options.number("num-records")
    timeout_ms = options.number("timeout")
    interval_ms = options.number("reporting-interval")
    if interval_ms is not None and interval_ms <= 0:
        raise IllegalArgument("Reporting interval must be greater than 0.")

    include = options.text("include")
    test = Test(
        topic=options.text("topic"),
        pattern=None if include is None else java_pattern(include),
        records=records or 0,
        timeout_ms=_TIMEOUT_MS if timeout_ms is None else max(timeout_ms, 0),
        interval_ms=_INTERVAL_MS if interval_ms is None else interval_ms,
        detailed=options.has("show-detailed-stats"),
        date_format=date_pattern(options.text("date-format")),
        properties=properties,
    )
    asyncio.run(measure(test))


def _properties(options: Options) -> dict[str, str]:
    from ottla.host.entropy import SystemEntropy

    config = options.text("consumer.config") or options.text("command-config")
    given = {} if config is None else read_properties(config)
    given |= key_values(options.texts("command-property"))
    fetch_size = options.number("fetch-size")
    return given | {
        "bootstrap.servers": options.text("bootstrap-server") or "",
        "group.id": options.text("group") or f"perf-consumer-{SystemEntropy().below(100_000)}",
        "max.partition.fetch.bytes": str(1_048_576 if fetch_size is None else fetch_size),
        "auto.offset.reset": "latest" if options.has("from-latest") else "earliest",
        "check.crcs": "false",
    }
