"""`ottla share-consumer-perf-test`: measure a share group's speed (kafka-share-consumer-perf-test.sh)."""

import asyncio
import sys
from typing import Final

from ottla.cli.clients.client_properties import key_values, read_properties
from ottla.cli.java.date_format import date_pattern
from ottla.cli.java.exceptions import IllegalArgument, JavaException, ToolExit, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError

_ABOUT: Final = "This tool is used to verify the share consumer performance."
_HEADER: Final = (
    "start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms"
)


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse_or_exit(arguments)
        _check(usage, options, arguments)
        if not options.has("hide-header"):
            sys.stdout.write(f"{_HEADER}\n")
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
    usage.require(options, "topic", "bootstrap-server")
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
    from ottla.cli.kafka.share_consumer_perf_test.reading import Test, measure

    interval_ms = _number(options, "reporting-interval", 5_000)
    if interval_ms <= 0:
        raise IllegalArgument("Reporting interval must be greater than 0.")

    test = Test(
        topic=options.text("topic") or "",
        records=_number(options, "messages" if options.has("messages") else "num-records", 0),
        timeout_ms=_number(options, "timeout", 10_000),
        interval_ms=interval_ms,
        consumers=_number(options, "threads", 1),
        detailed=options.has("show-detailed-stats"),
        per_consumer=options.has("show-consumer-stats"),
        date_format=date_pattern(options.text("date-format")),
        properties=_properties(options),
    )
    asyncio.run(measure(test))


def _properties(options: Options) -> dict[str, str]:
    config = options.text("consumer.config") or options.text("command-config")
    given = {} if config is None else read_properties(config)
    given |= key_values(options.texts("command-property"))
    return given | {
        "bootstrap.servers": options.text("bootstrap-server") or "",
        "group.id": options.text("group") or "perf-share-consumer",
        "fetch.max.bytes": str(_number(options, "fetch-size", 1_048_576)),
    }


def _number(options: Options, name: str, default: int) -> int:
    number = options.number(name)
    return default if number is None else number
