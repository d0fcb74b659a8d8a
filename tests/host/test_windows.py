"""Applications don't depend on Unix-only features. `tests/system/windows` runs them on Windows Python."""

import re
import subprocess
import sys
from pathlib import Path

from tests.support.nodes.start_command import environment
from tests.support.paths import ROOT

PACKAGE = ROOT / "src/ottla"
ONLY_UNIX = re.compile(
    r"^(import|from) (fcntl|resource|pwd|grp|termios|readline|uvloop)\b"
    r"|\bos\.(register_at_fork|fork|get\w*[ug]id|killpg|pread|pwrite|statvfs|uname|O_CLOEXEC|O_NO|O_DIRECTORY)"
    r"|\bsignal\.SIG(?!INT|TERM|_)|\.(add|remove)_(signal_handler|reader|writer)\("
    r"|select\.poll|AF_UNIX|shlex\.join",
    re.MULTILINE,
)
MAY_USE_UNIX = (
    "host/",
    "ottla_command.py",
    # Nodes, Connect workers, and what starts them
    "server/",
    "connect/",
    "cli/connect_worker/process.py",
    "cli/container/migration/",
    "cli/local_node/on_demand.py",
    "cli/workflows/service_command.py",
    "streams/program/pool.py",
)
IMPORT_WITHOUT_UNIX = """
import asyncio, concurrent.futures.thread, mmap, os, random, sys
import ottla.host.windows
ottla.host.windows.IS_WINDOWS = True
sys.modules.update(fcntl=None, resource=None, uvloop=None)
del os.register_at_fork, os.fork, os.O_CLOEXEC, mmap.MAP_PRIVATE
import ottla.client.blocking, ottla.client.schemas, ottla.streams, ottla.testing.streams
"""


def test_applications_and_commands_use_unix_apis_only_through_the_host_package() -> None:
    users = [file for file in PACKAGE.rglob("*.py") if ONLY_UNIX.search(file.read_text())]
    assert [file for file in users if not str(file.relative_to(PACKAGE)).startswith(MAY_USE_UNIX)] == []


def test_applications_can_be_imported_without_unix_only_modules() -> None:
    subprocess.run([sys.executable, "-c", IMPORT_WITHOUT_UNIX], env=environment(), check=True)


def test_certificates_can_be_created_without_unix_only_modules(tmp_path: Path) -> None:
    create = f"""
del os.O_DIRECTORY
from ottla.server.node.security.certificate_files import create_certificate
create_certificate({str(tmp_path)!r}, "node", ["localhost"], 0)
"""
    subprocess.run([sys.executable, "-c", IMPORT_WITHOUT_UNIX + create], env=environment(), check=True)
    assert "PRIVATE KEY" in (tmp_path / "node.pem").read_text()


def test_every_file_name_is_valid_on_windows() -> None:
    forbidden = re.compile(r'[<>:"|?*\\]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)', re.IGNORECASE)
    folders = ("bin", "deploy", "docs", "src", "tests", "tools")
    files = [file for folder in folders for file in (ROOT / folder).rglob("*")]
    assert [file for file in files if forbidden.search(file.name) and "node_modules" not in file.parts] == []
