"""Run HAPI, the standard Java library for HL7 v2, in a separate process."""

import subprocess
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ottla.schemas.hl7.message import Message
from tests.support.paths import ROOT


class Hapi:
    def __init__(self, process: "subprocess.Popen[bytes]") -> None:
        self.process = process

    def ask(self, text: str) -> str:
        assert self.process.stdin is not None
        self.process.stdin.write(b64encode(text.encode()) + b"\n")
        self.process.stdin.flush()
        return self.read()

    def read(self) -> str:
        assert self.process.stdout is not None
        return b64decode(self.process.stdout.readline()).decode()

    def values(self, message: Message) -> dict[str, str]:
        """Return the values by their paths. HAPI reads only segments that end with CR."""
        lines = [f"{message.delimiters.field.join(each.fields)}\r" for each in message.segments]
        parts = self.ask("".join([lines[0][:3] + lines[0][5:], *lines[1:]])).split("\0")
        return dict(zip(parts[:-1:2], parts[1::2], strict=True))


@contextmanager
def hapi(*arguments: object) -> Iterator[Hapi]:
    source = Path(__file__).with_name("Hapi.java")
    command = ["java", "-cp", f"{ROOT}/build/peers/hapi/*", str(source), *map(str, arguments)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield Hapi(process)
        finally:
            process.kill()


def own_values(message: Message) -> dict[str, str]:
    """Return what `Hapi.values` should return. HAPI leaves line breaks escaped."""
    found, delimiters = {}, message.delimiters
    for name in {each.fields[0] for each in message.segments}:
        for occurrence, segment in enumerate(message.all(name), 1):
            for number, field in enumerate(segment.fields[1:], 1):
                is_plain = name == "MSH" and number <= 2
                for repetition, text in enumerate(
                    [""] if is_plain else field.split(delimiters.repetition), 1
                ):
                    for component, part in enumerate(text.split(delimiters.component), 1):
                        for sub in range(1, part.count(delimiters.subcomponent) + 2):
                            path = f"{name}[{occurrence}]-{number}[{repetition}].{component}.{sub}"
                            found[path] = message.get(path).replace("\n", "\\.br\\")
    return {path: value for path, value in found.items() if value}
