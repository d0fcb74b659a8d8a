"""Tests for the CRC32C checksum and its fast import."""

import subprocess
import sys

from ottla.protocol.records.crc32c import crc32c


def test_the_checksum_is_crc32c() -> None:
    assert crc32c(b"123456789") == 0xE3069283


def test_the_checksum_accepts_any_buffer() -> None:
    assert crc32c(memoryview(bytearray(b"0123456789"))[1:]) == crc32c(b"123456789")


def test_the_extension_is_imported_without_its_parent_package() -> None:
    found = subprocess.run(
        [
            sys.executable,
            "-c",
            "import sys, ottla.protocol.records.records;"
            "print('crc32c' in sys.modules, 'cramjam' in sys.modules)",
        ],
        capture_output=True,
        text=True,
        check=True,
        env={"PYTHONPATH": "src"},
    )
    assert found.stdout.split() == ["False", "False"]
