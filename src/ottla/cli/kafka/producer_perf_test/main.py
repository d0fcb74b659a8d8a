"""`ottla producer-perf-test`: measure how fast a producer writes records (kafka-producer-perf-test.sh)."""

import asyncio
import sys
from argparse import Namespace
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final, NoReturn

from ottla.cli.java.exceptions import IllegalArgument, JavaException, ToolExit, format_stack_trace
from ottla.cli.tool_formats.tool_parser import ToolParser, int32, int64
from ottla.config.config_exception import ConfigException
from ottla.host.entropy import SystemEntropy
from ottla.protocol.uuid import format_uuid

if TYPE_CHECKING:
    from random import Random

    from ottla.cli.kafka.producer_perf_test.sending import PerfTestOptions

_SOURCES: Final = (
    "bootstrap-server",
    "command-property",
    "producer-props",
    "producer.config",
    "command-config",
)
_RENAMED: Final = (("command-property", "producer-props"), ("command-config", "producer.config"))
_TRANSACTION_MS: Final = 3_000


def run(arguments: list[str]) -> int:
    from ottla.cli.kafka.producer_perf_test.sending import measure

    parser = _parser()
    if not arguments:
        parser.print_help()
        return 0

    try:
        given = parser.parse(arguments)
        _check(parser, given)
        asyncio.run(measure(_test(given)))
    except ToolExit as ended:
        return ended.code
    except (ConfigException, JavaException) as failure:
        sys.stderr.write(f'Exception in thread "main" {format_stack_trace(failure)}')
        return 1
    return 0


def _parser() -> ToolParser:
    parser = ToolParser(
        "kafka-producer-perf-test",
        description="This tool is used to verify the producer performance. To enable transactions, specify a "
        "transactional id or --transaction-duration-ms.",
    )
    add = parser.add_argument
    add("--bootstrap-server", help="The brokers to connect to. Overrides bootstrap.servers.")
    add("--topic", required=True, help="Produce records to this topic.")
    add("--num-records", type=int64, required=True, help="Number of records to produce.")
    add(
        "--throughput", type=float, required=True, help="The maximum rate in records/sec, or -1 for no limit."
    )
    add(
        "--command-property",
        action="extend",
        nargs="+",
        metavar="NAME=VALUE",
        help="Producer properties. They override those of --command-config.",
    )
    add("--producer-props", action="extend", nargs="+", help="(DEPRECATED) Use --command-property instead.")
    add("--command-config", metavar="FILE", help="Producer config properties file.")
    add("--producer.config", dest="producer_config", help="(DEPRECATED) Use --command-config instead.")
    add("--print-metrics", action="store_true", help="Not supported.")
    add("--transactional-id", help="Overrides transactional.id. Default with a duration: a random id.")
    add(
        "--transaction-duration-ms",
        type=int64,
        help="Commit each transaction after this time. Default: 3000.",
    )
    add("--warmup-records", type=int64, default=0, help="Records to leave out of the steady-state summary.")
    add("--reporting-interval", type=int64, default=5000, help="Time between reports in ms. Default: 5000.")
    add(
        "--key-distribution",
        choices=("none", "range", "random"),
        default="none",
        help="Null keys (the default), round-robin keys, or random keys.",
    )
    add("--record-key-range", type=int32, help="Keys are integers from 0 up to this number (exclusive).")
    add("--random-seed", type=int64, default=0, help="The seed for random keys and payloads. Default: 0.")
    add("--payload-delimiter", help="The delimiter between payloads in --payload-file. Default: a newline.")

    add = parser.add_mutually_exclusive_group(required=True).add_argument
    add("--record-size", type=int32, help="Record size in bytes.")
    add("--payload-file", help="A UTF-8 file of payloads. One is chosen at random for each record.")
    add("--payload-monotonic", action="store_true", help="The payload is an increasing integer.")
    return parser


def _check(parser: ToolParser, given: Namespace) -> None:
    if given.num_records <= 0:
        parser.error("--num-records should be greater than zero.")
    if given.warmup_records >= given.num_records:
        parser.error(
            "The value for --warmup-records must be strictly fewer than the number of records in the test, "
            "--num-records."
        )
    _check_positive(parser, given, "record-size")

    if not any(_value(given, name) is not None for name in _SOURCES):
        *most, last = (f"--{name}" for name in _SOURCES)
        parser.error(f"At least one of {', '.join(most)} or {last} must be specified.")
    for new, old in _RENAMED:
        if _value(given, new) is not None and _value(given, old) is not None:
            parser.error(f"--{new} and --{old} cannot be specified together.")

    _check_positive(parser, given, "transaction-duration-ms")
    _check_positive(parser, given, "reporting-interval")
    _check_keys(parser, given)
    if given.print_metrics:
        _unsupported("--print-metrics", "Ottla's client only sends its metrics to the brokers")


def _check_keys(parser: ToolParser, given: Namespace) -> None:
    _check_positive(parser, given, "record-key-range")
    has_keys = given.key_distribution != "none"
    has_range = given.record_key_range is not None
    if has_keys and not has_range:
        parser.error("--record-key-range is required when --key-distribution is 'range' or 'random'.")
    if has_range and not has_keys:
        parser.error("--key-distribution must be 'range' or 'random' when --record-key-range is specified.")


def _check_positive(parser: ToolParser, given: Namespace, name: str) -> None:
    number = _value(given, name)
    if number is not None and number <= 0:
        parser.error(f"--{name} should be greater than zero.")


def _value(given: Namespace, option: str) -> Any:
    return getattr(given, option.replace("-", "_").replace(".", "_"))


def _unsupported(what: str, why: str) -> NoReturn:
    sys.stderr.write(f"{what} is not supported: {why}.\n")
    raise ToolExit(1)


def _test(given: Namespace) -> "PerfTestOptions":
    from random import Random

    from ottla.cli.kafka.producer_perf_test.payloads import keys
    from ottla.cli.kafka.producer_perf_test.sending import PerfTestOptions

    random = Random(given.random_seed)  # noqa: S311  # the same records in each run
    payloads = _payloads(given, random)
    properties = _properties(given)
    return PerfTestOptions(
        topic=given.topic,
        records=given.num_records,
        warmup=max(0, given.warmup_records),
        rate=given.throughput,
        interval_ms=given.reporting_interval,
        payloads=payloads,
        keys=keys(given.key_distribution, given.record_key_range or 0, random),
        properties=properties,
        transaction_ms=_transaction_ms(given, properties),
    )


def _transaction_ms(given: Namespace, properties: dict[str, str]) -> int | None:
    """Return how long each transaction should last, or None if transactions are disabled.

    If the options ask for transactions, this also sets `transactional.id` in `properties`.
    """
    duration_ms = given.transaction_duration_ms
    transactional_id = given.transactional_id
    if transactional_id is not None:
        properties["transactional.id"] = transactional_id
    elif duration_ms is not None:
        properties.setdefault(
            "transactional.id", f"performance-producer-{format_uuid(SystemEntropy().uuid())}"
        )

    if "transactional.id" not in properties:
        return None
    return duration_ms or _TRANSACTION_MS


def _payloads(given: Namespace, random: "Random") -> Iterator[bytes]:
    from ottla.cli.kafka.producer_perf_test import payloads

    path = given.payload_file
    size = given.record_size
    if path is not None:
        delimiter = given.payload_delimiter or "\\n"
        return payloads.payloads_from_file(path, "\n" if delimiter == "\\n" else delimiter, random)
    return payloads.numbers() if size is None else payloads.random_letters(size, random.randbytes)


def _properties(given: Namespace) -> dict[str, str]:
    from ottla.cli.clients.client_properties import read_properties

    words = given.command_property or []
    if given.producer_props:
        _warn("producer-props", "command-property")
        words = given.producer_props

    config = given.command_config
    if given.producer_config is not None:
        _warn("producer.config", "command-config")
        config = given.producer_config

    properties = {} if config is None else read_properties(config)
    for word in words:
        pieces = word.split("=")
        if len(pieces) != 2 or not pieces[1]:
            raise IllegalArgument(f"Invalid property: {word}")
        properties[pieces[0]] = pieces[1]

    bootstrap = given.bootstrap_server
    return properties if bootstrap is None else properties | {"bootstrap.servers": bootstrap}


def _warn(old: str, new: str) -> None:
    sys.stdout.write(
        f"Option --{old} has been deprecated and will be removed in a future version. Use --{new} instead.\n"
    )
