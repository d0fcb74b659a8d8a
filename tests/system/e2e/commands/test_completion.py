"""Tests for shell completion in `ottla` and Kafka's tools."""

import shlex
import subprocess
from pathlib import Path

import pytest

from tests.cli.completing import candidates
from tests.support.nodes.ottla_node import ottla_node
from tests.support.nodes.replicated import Replicated
from tests.support.paths import ROOT


def test_the_first_word_is_completed_to_a_command() -> None:
    assert candidates(["ottla", "consumer-g"]) == ["consumer-groups"]


def test_options_are_completed() -> None:
    assert candidates(["ottla", "start", "--te"]) == ["--temporary"]


def test_options_from_the_corresponding_kafka_tool_are_completed() -> None:
    assert "--replication-factor" in candidates(["ottla", "topics", "--create", "--"])


def test_topic_names_are_completed_after_the_topic_option(tmp_path: Path) -> None:
    with ottla_node(tmp_path) as node:
        Replicated(node.bootstrap).create(replicas=[1])
        assert candidates(
            ["ottla", "topics", "--describe", "--bootstrap-server", node.bootstrap, "--topic", "ord"]
        ) == ["orders"]


def test_topic_names_are_completed_after_a_broker_address(tmp_path: Path) -> None:
    with ottla_node(tmp_path) as node:
        Replicated(node.bootstrap).create(replicas=[1])
        assert candidates(["ottla", "topics", node.bootstrap, "ord"]) == ["orders"]


def test_no_names_are_completed_without_a_broker() -> None:
    assert (
        candidates(["ottla", "topics", "--describe", "--bootstrap-server", "127.0.0.1:1", "--topic", ""])
        == []
    )


def bash_completions(*words: str) -> list[str]:
    """Return the completions of bash for a command line that bash has split into words."""
    quoted = " ".join(shlex.quote(word) for word in words)
    script = f"""
        source <(bin/ottla completion bash)
        PATH=$PWD/bin:$PATH
        COMP_WORDS=({quoted}); COMP_CWORD={len(words) - 1}
        $(complete -p {Path(words[0]).name} | grep -o '_[a-z_]*') {words[0]}
        printf '%s\\n' "${{COMPREPLY[@]}}"
    """
    completed = subprocess.run(["bash", "-c", script], cwd=ROOT, capture_output=True, text=True, timeout=60)
    return completed.stdout.split()


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("ottla stat", "status"),
        ("bin/ottla status --j", "--json"),
        ("bin/kafka-topics.sh --partit", "--partitions"),
    ],
)
def test_bash_completes_commands_and_options(typed: str, offered: str) -> None:
    assert offered in bash_completions(*typed.split())


def test_bash_completes_topics_after_an_address_with_a_port(tmp_path: Path) -> None:
    with ottla_node(tmp_path) as node:
        Replicated(node.bootstrap).create(replicas=[1])
        host, _, port = node.bootstrap.partition(":")
        words = ["kafka-topics.sh", "--bootstrap-server", host, ":", port, "--topic"]
        assert bash_completions(*words, "or") == ["orders"]
        assert bash_completions(*words, "=", "or") == ["orders"]
