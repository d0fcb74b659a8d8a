"""Ottla's versions of Kafka's command-line tools, such as `kafka-topics.sh`.

The tools match the originals' options and output, so that existing scripts keep working. Each tool is a
package whose `main.py` defines `run()`, which takes the arguments and returns the exit code. Where a package
contains a `usage.txt`, that file is the tool's help text, and `ottla.cli.java.joptsimple` derives the options
from it. For a short example, start with `acls/main.py`.
"""
