"""Tests that the README's commands work for a non-root user on a fresh Debian system without a compiler."""

import re
import subprocess
from collections.abc import Callable, Iterator

import pytest

from tests.support.paths import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.alone, pytest.mark.needs("docker", "git")]

_CLONE = "/home/ana/my projects/ottla"
_SET_UP = f"""
apt-get update && apt-get install -y --no-install-recommends python3 make ca-certificates
useradd ana && chown -R ana /home/ana
cp -r '{_CLONE}/deploy/docker/certificates' /usr/local/share/ca-certificates/ && update-ca-certificates
"""
_COPY_CHECKOUT = """
{ git ls-files; ls deploy/docker/certificates/*; } | sort -u | tar -c -T - | docker exec -i "$0" tar -x
"""


def docker(*arguments: str, expected_code: int = 0) -> str:
    done = subprocess.run(["docker", *arguments], capture_output=True, text=True)
    assert done.returncode == expected_code, (done.stdout + done.stderr)[-20_000:]
    return done.stderr if expected_code else done.stdout.strip()


@pytest.fixture
def debian() -> Iterator[str]:
    """The id of a container with Python, make, a copy of the checkout, and a limit of 1,024 open files."""
    has_bridge = "bridge" in docker("network", "ls", "--format={{.Name}}").split()
    container = docker(
        *("run", "--detach", "--init", "--ulimit=nofile=1024", f"--workdir={_CLONE}"),
        f"--network={'bridge' if has_bridge else 'host'}",
        *("debian:13-slim", "sleep", "3600"),
    )
    try:
        subprocess.run(["sh", "-c", _COPY_CHECKOUT, container], cwd=ROOT, check=True)
        docker("exec", container, "sh", "-ec", _SET_UP)
        yield container
    finally:
        docker("rm", "--force", container)


def test_both_commands_and_the_demo_work_after_installing_the_package_that_make_suggests(
    debian: str, record_property: Callable[[str, object], None]
) -> None:
    advice = docker("exec", "--user=ana", debian, "make", "start", expected_code=2)
    [package] = re.findall(r"sudo apt install (\S+)", advice)
    docker("exec", debian, "apt-get", "install", "-y", "--no-install-recommends", package)
    output = docker("exec", "--user=ana", debian, "python3", "-m", "tests.docs.newcomer", "--hospital")
    assert "Without a C compiler" in output
    for command, duration in re.findall(r"Time of (.*): (.*)", output):
        record_property(f"The first `{command}` on a minimal Debian", duration)
