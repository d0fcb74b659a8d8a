"""`ottla streams-application-reset`: reset a Streams application (kafka-streams-application-reset.sh)."""

import sys

from ottla.cli.clients.client_properties import read_properties
from ottla.cli.java.exceptions import JavaException, ToolExit, format_stack_trace, format_throwable
from ottla.cli.java.joptsimple import Options, Usage
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.ottla_command import tool_command
from ottla.protocol.errors import KafkaError
from ottla.protocol.wire.primitives import UnsupportedVersion

_DEFAULT_SERVER = "localhost:9092"
_SCENARIOS = ("to-offset", "to-datetime", "by-duration", "to-earliest", "to-latest", "from-file", "shift-by")
_ABOUT = """\
This tool prepares a Kafka Streams application to process its input again:
* It sets the offsets of the input topics to the start, or where an option says.
* It deletes the internal topics of the application. Their names begin with the application id.
  To delete only some of them, use --internal-topics.
* It does not delete output topics. Use {topics} for that.
* It does not delete the local state of the application's instances. Call KafkaStreams#cleanUp(),
  or delete their state.dir. Otherwise the results will be wrong.

Stop all instances first. This can't be undone, so try it with --dry-run.
"""


def run(arguments: list[str]) -> int:
    try:
        usage = Usage(__file__)
        options = usage.parse_or_exit(arguments)
        usage.maybe_print_help_or_version(options, arguments, _ABOUT.format(topics=tool_command("topics")))
        for scenario in _SCENARIOS:
            usage.exclude(options, scenario, *(other for other in _SCENARIOS if other != scenario))
        return _reset(options)
    except ToolExit as ended:
        return ended.code
    except (CallTimedOut, ConfigException, JavaException, KafkaError, UnsupportedVersion) as error:
        sys.stderr.write(f"ERROR: {format_throwable(error)}\n{format_stack_trace(error)}")
        return 1


def _reset(options: Options) -> int:
    from ottla.cli.clients.cluster_connection import with_admin

    if options.has("config-file"):
        sys.stdout.write(
            "Option --config-file has been deprecated and will be removed in a future version. Use "
            "--command-config instead.\n"
        )
    config = options.text("config-file") or options.text("command-config")
    properties = {} if config is None else read_properties(config)

    async def run_action(cluster: Cluster) -> int:
        from ottla.cli.kafka.streams_application_reset.members import require_no_members
        from ottla.cli.kafka.streams_application_reset.offsets import reset_offsets
        from ottla.cli.kafka.streams_application_reset.topics import delete_internal_topics
        from ottla.client.core.admin.topics import list_topics

        await require_no_members(cluster, options)
        topics = [topic.name for topic in await cluster.call(list_topics()) if not topic.internal]

        if options.has("dry-run"):
            sys.stdout.write(
                "----Dry run displays the actions which will be performed when running Streams Reset Tool"
                "----\n"
            )
        has_all_topics = await reset_offsets(cluster, options, topics)
        await delete_internal_topics(cluster, options, topics)
        return 0 if has_all_topics else 1

    return with_admin(options.text("bootstrap-server") or _DEFAULT_SERVER, properties, run_action)
