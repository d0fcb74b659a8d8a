"""Credentials never reach a default HTTP port, where any user of the machine could be listening."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.cli.every_command.default_ports import HTTP_COMMANDS
from tests.support.paths import ROOT
from tests.system.e2e.containers.isolated import NAMESPACES, TOOLS

pytestmark = pytest.mark.integration


@pytest.mark.needs(*TOOLS)
def test_credentials_are_sent_only_to_addresses_that_the_user_wrote(tmp_path: Path) -> None:
    program = [sys.executable, "-m", "tests.cli.every_command.default_ports"]
    completed = subprocess.run(
        [*NAMESPACES, "sh", "-ec", 'ip link set lo up; exec "$@"', "sh", *program],
        cwd=tmp_path,
        env={"PATH": os.environ["PATH"], "PYTHONPATH": f"{ROOT / 'src'}:{ROOT}"},
        input="",
        capture_output=True,
        text=True,
        timeout=500,
    )
    assert completed.returncode == 0, completed.stderr
    requests = json.loads((tmp_path / "requests.json").read_text())

    leaks = {(login, command) for login, command, _, header in requests if header and login != "named"}
    assert sorted(leaks) == []

    for command in HTTP_COMMANDS:
        error = (tmp_path / "errors/SCRAM" / command).read_text()
        assert re.search(r"add a line such as [a-z.]+url=http://localhost:808\d to login", error), command

    # These two show that every command gets as far as sending a request.
    assert {command for login, command, _, _ in requests if login == "none"} == {*HTTP_COMMANDS, "console"}
    assert {command for login, command, _, header in requests if header} == {*HTTP_COMMANDS}
