"""`ottla topics`: list, describe, create, change, empty and delete topics."""

from ottla.cli.commands.topics.changes import add_partitions, alter_config, create, delete, empty
from ottla.cli.commands.topics.show import describe, list_topics, show_any
from ottla.cli.terminal.default_group import DefaultGroup

command = DefaultGroup(
    commands=[show_any, list_topics, describe, create, alter_config, add_partitions, empty, delete],
    help="Inspect and manage topics. Without COMMAND, show all topics or the partitions of "
    "TOPIC.\n\nWith --list, --describe, --create, --alter or --delete, this runs kafka-topics.sh: "
    "see help topics-tool.",
)
