"""Mask values that differ between runs, such as times, ids and ports, before outputs are compared.

Frames of Java stack traces, and causes inside Java's libraries, are removed.
"""

import re

from tests.support.paths import ROOT

_TOOLS = ROOT / "src/ottla/cli/kafka"
_STACK_FRAMES = re.compile(
    r"^\t+(at |\.\.\. ).*\n|^Caused by: (joptsimple\.internal|java\.lang\.NumberFormat).*\n", re.MULTILINE
)
_RANDOM_GROUP_ID = re.compile(r"perf-consumer-\d+(\) *)?")
_SETS = re.compile(
    r"\[[a-z-]+\](, \[[a-z-]+\])+|(?<=states are: )[\w, ]+|(?<=types are: )[\w, ]+|"
    r"(?<=supports operations \[)[\w, ]+"
)
_OFFSETS = re.compile(r'(?<="offsets":\[)[\d,]+')
_LISTED_OPERATIONS = re.compile(r"(?:^ {40,}\t\w+ +\n)+", re.MULTILINE)
_ACL_ENTRIES = re.compile(r"\(principal=.*\)(?:\n\t\(principal=.*\))+")
_ACL_RESOURCES = re.compile(r"(?:^\w+ ACLs for resource .*\n(?: ?\t.*\n)+\n)+", re.MULTILINE)
_BLOCKS = re.compile(r"(?:.+\n)+\n")
_HELP = re.compile(r"usage: .*^  -h, --help .*", re.DOTALL | re.MULTILINE)
_HELP_ENTRY = re.compile(r"^  (?:-|  \w)(?:\S| (?! ))*", re.MULTILINE)
_NAME_IN_ENTRY = re.compile(r"(?:^ +|, )([\w.-]+)")
_USAGE_ERROR = re.compile(
    r"usage: .*?: +error: +(.*)|Command line error: (.*)\. Type --help for help\.", re.DOTALL
)
_OF_THE_LIBRARY = re.compile(
    r"ambiguous |invalid choice|(too few |unrecognized |one of the |the following )?argument"
)
_ALWAYS = (
    # argparse4j justifies this line of the metadata shell's help.
    (
        re.compile(r"Show the contents +of +metadata +nodes +in +a tree\s+structure"),
        "Show the contents of metadata nodes in a tree structure",
    ),
    # Java and Python explain an invalid pattern in different words.
    (re.compile(r"(?<=PatternSyntaxException: ).*", re.DOTALL), "REASON\n"),
    (re.compile(r"^\[20\d\d-[^\]]*\]", re.MULTILINE), "[TIME]"),
    (re.compile(r"^\w{3} \d+, .* org\.jline\..*\nWARNING: .*\n", re.MULTILINE), ""),
    (re.compile(r"(?<=tokenId : )[\w-]{22}|^[\w-]{22}(?= [\w+/]{86}==)", re.MULTILINE), "TOKEN-ID"),
    (re.compile(r"[\w+/]{86}=="), "HMAC"),
    (re.compile(r"\b20\d\d-\d\d-\d\dT\d\d:\d\d\b(?!:)"), "DATE"),
    # Ottla's tools never print passwords.
    (re.compile(r"(?<=hmac :)\S+"), "[hidden]"),
    (re.compile(r"(?<=password=)secret\b"), "[hidden]"),
    # The commit that Kafka's jars were built from.
    (re.compile(r"\b1156b2752aaa28ea\b"), "unknown"),
)
_MASKS = (
    (re.compile(r"\b20\d\d-\d\d-\d\d \d\d:\d\d:\d\d[,:]\d{3}"), "TIME"),
    (re.compile(r"^20\d\d, 20\d\d,", re.MULTILINE), "YEAR, YEAR,"),
    (re.compile(r"\b\d+ ms ago *"), "N ms ago"),
    # Speeds and latencies.
    (re.compile(r"\b\d+(\.\d+)?(?= (records/sec|MB/sec|ms)\b)"), "N"),
    (re.compile(r"(?<=th = )\d+|(?<=^0\t)[\d.]+", re.MULTILINE), "N"),
    (re.compile(r"^(\S+), (\S+), ([\d.]+), [\d.]+, (\d+), [\d.]+, .*", re.MULTILINE), r"\1, \2, \3, \4, N"),
    (
        re.compile(r"^((?:.*- )?TIME, TIME, [\d.]+), [\d.]+, [\d.]+, (\d+), \d+$", re.MULTILINE),
        r"\1, N, N, \2, N",
    ),
    (re.compile(r'(?<="avg_throughput":)[\d.]+'), "N"),
    (re.compile(r"\b1[5-9]\d{11}\b"), "MILLISECONDS"),
    (re.compile(r"(?<=MILLISECONDS                \t)\d+ *"), "N                    "),
    (re.compile(r"(?<=TopicId: )[\w-]{22}"), "TOPIC-ID"),
    (re.compile(r'(?<="topicId":")[\w-]{22}'), "TOPIC-ID"),
    (re.compile(r"(?<![\w-])[\w-]{22}(?= /127\.0\.0\.1 )"), "MEMBER-ID             "),
    (re.compile(r"(?<=Cluster ID: )[\w-]{22}|(?<=ClusterId:              )[\w-]{22}"), "CLUSTER-ID"),
    (re.compile(r'(?<="directoryId": ")[\w-]{22}|(?<=, directoryId=)[\w-]{22}'), "DIRECTORY-ID"),
    (re.compile(r"(?<=HighWatermark:          )\d+"), "OFFSET"),
    (re.compile(r"(?<=^1     \t)[\w-]{22}\t\d+ *", re.MULTILINE), "DIRECTORY-ID\tOFFSET"),
    (re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"), "UUID"),
    (re.compile(r"console-consumer-\d{1,5}\b"), "console-consumer-N"),
    (re.compile(r"(?<=correlation id )\d+"), "N"),
    (re.compile(r"(?<=crc: )\d+"), "CRC"),
    (re.compile(r"(?<=FinalizedVersionLevel: )\S+ *|(?<=Epoch: )\d+"), "LEVEL"),
    (re.compile(r"\b(localhost|127\.0\.0\.1) \d{4,5}\b"), "HOST PORT"),
    (re.compile(r"^\[TIME\] WARN .* Not updating high watermark .*\n", re.MULTILINE), ""),
    (re.compile(r"^\[TIME\] ERROR .*ListTransactionsHandler\)\n", re.MULTILINE), ""),
    (re.compile(r"^\[TIME\] WARN .*AdminMetadataManager\)\n(org\.apache.*\n)?", re.MULTILINE), ""),
    (re.compile(r"(?<=tries=)\d+|(?<= after )\d+(?= attempt)"), "N"),
    (re.compile(r"(?<=deadlineMs=)\d+|(?<=timed out at )\d+|(?<=nextAllowedTryMs=)\d+"), "MILLISECONDS"),
    (re.compile(r"(^\[TIME\] WARN .*(not be established|recoverable issue).*\n)\1+", re.MULTILINE), r"\1"),
)


def masked(text: str, variables: dict[str, str]) -> str:
    """Return the text with masks.

    `variables` are the values of `$B` and the other variables of a transcript.
    """
    text = with_sorted_operations(_STACK_FRAMES.sub("", text))
    text = _RANDOM_GROUP_ID.sub("perf-consumer-N", text)
    for path in _TOOLS.glob("*/usage.txt"):
        usage = _RANDOM_GROUP_ID.sub("perf-consumer-N", path.read_text())
        text = text.replace(usage, "<usage>\n")
    text = without_layout(text)
    for variable, value in variables.items():
        text = text.replace(value, variable)
    for pattern, name in _ALWAYS:
        text = pattern.sub(name, text)
    if "$B" not in variables:
        return text  # without a node, no other values differ
    host, _, port = variables["$B"].rpartition(":")
    text = re.sub(rf"(localhost|{re.escape(host)}):{port}\b", "$B", text)
    for pattern, name in _MASKS:
        text = pattern.sub(name, text)
    text = _ACL_ENTRIES.sub(lambda match: "\n\t".join(sorted(match[0].split("\n\t"))), text)
    text = _ACL_RESOURCES.sub(lambda match: "".join(sorted(_BLOCKS.findall(match[0]))), text)
    text = _OFFSETS.sub(lambda match: ",".join(sorted(match[0].split(","), key=int)), text)
    return _SETS.sub(_sorted, text)


def without_layout(text: str) -> str:
    """Reduce an output of argparse or argparse4j to what they share.

    That is the names of options and commands in a help text, and the tool's own message in a usage error.
    """
    if _HELP.fullmatch(text):
        names = {name for entry in _HELP_ENTRY.findall(text) for name in _NAME_IN_ENTRY.findall(entry)}
        return f"<help> {' '.join(sorted(names))}\n"
    if error := _USAGE_ERROR.fullmatch(text):
        message = " ".join((error[1] or error[2]).replace("-\n", "-").split())
        return "<usage error>\n" if _OF_THE_LIBRARY.match(message) else f"<usage error> {message}\n"
    return text


def with_sorted_operations(text: str) -> str:
    """Sort the operations in the usage text of kafka-acls, as Java's order is random."""
    return _LISTED_OPERATIONS.sub(lambda match: "".join(sorted(match[0].splitlines(keepends=True))), text)


def _sorted(match: re.Match[str]) -> str:
    """Sort the elements of a printed set, as Java's order is random."""
    return ", ".join(sorted(match[0].split(", ")))
