"""Reads YAML files. Scalars stay strings unless a field needs a number, so `no` remains `no`."""

import os
from functools import cache
from pathlib import Path
from typing import Any, Final

import msgspec
import yaml

from ottla.config.text_files import InvalidFile, read_text_file
from ottla.operations.apply.change import ApplyRefused, resource_error_context
from ottla.operations.apply.declarations import Declarations

_SECTIONS: Final = Declarations.__struct_fields__
_DEPTH_MAX: Final = 100
_REPEATS_MAX: Final = 1_000_000
"""How many values aliases may repeat. Nested aliases would let a tiny file fill the memory."""
_TOO_DEEP: Final = f"The file is nested more than {_DEPTH_MAX} levels deep, or an alias contains itself."


class Files:
    """The merged content of a single file, or of a whole directory tree. Raises ApplyRefused."""

    def __init__(self, root: Path) -> None:
        self.declared = Declarations()
        self.secrets: set[str] = set()
        """The values that were loaded with `!env` and `!file`."""
        self._seen: set[yaml.Node] = set()
        self._repeats = 0
        self._read_secret = cache(_secret)

        paths = [path for path in root.rglob("*") if path.suffix.lower() in (".yaml", ".yml")]
        visible = [path for path in paths if not any(part[0] == "." for part in path.relative_to(root).parts)]
        if not visible and not root.is_file():
            raise ApplyRefused(f"There is no .yaml file in {root}.")

        for path in sorted(visible) or [root]:
            text = read_text(path)
            with resource_error_context(str(path)):
                for document in self._documents(text, path.parent):
                    self._add(document, path.parent)

    def _documents(self, text: str, directory: Path) -> list[Any]:
        try:
            return [self._value(node, directory, 0) for node in yaml.compose_all(text, yaml.BaseLoader)]
        except yaml.MarkedYAMLError as error:  # the full message quotes the line, which may contain a secret
            line = error.problem_mark.line + 1 if error.problem_mark else 1
            remedy = "Put quotes around text with * or other special characters."
            if error.problem_mark and text.startswith("\t", error.problem_mark.index):
                remedy = "Indent with spaces instead of tabs."
            raise ApplyRefused(f"line {line}: {error.problem}. {remedy}") from None
        except yaml.YAMLError:
            raise ApplyRefused("The file contains control characters.") from None
        except RecursionError:
            raise ApplyRefused(_TOO_DEEP) from None

    def _value(self, node: yaml.Node, directory: Path, depth: int) -> Any:
        if depth > _DEPTH_MAX:
            raise ApplyRefused(_TOO_DEEP)
        if node in self._seen:
            self._repeats += 1 + len(node.value) // 100  # a long string counts as several values
            if self._repeats > _REPEATS_MAX:
                raise ApplyRefused(
                    f"Its aliases repeat more than {_REPEATS_MAX:,} values. Nest fewer aliases."
                )
        self._seen.add(node)

        if isinstance(node, yaml.SequenceNode):
            return [self._value(item, directory, depth + 1) for item in node.value]
        if isinstance(node, yaml.MappingNode):
            return self._mapping(node, directory, depth)
        if node.tag.startswith("!"):
            with resource_error_context(f"line {node.start_mark.line + 1}"):
                self.secrets.add(secret := self._read_secret(node.tag, node.value, directory))
            return secret
        return {} if not node.value and not getattr(node, "style", None) else node.value

    def _mapping(self, node: yaml.MappingNode, directory: Path, depth: int) -> dict[str, Any]:
        mapping: dict[str, Any] = {}
        for key, value in node.value:
            if not isinstance(key.value, str) or key.value in mapping:
                raise ApplyRefused(f"line {key.start_mark.line + 1}: The key is repeated, or is not a name.")
            mapping[key.value] = self._value(value, directory, depth + 1)

        merged = mapping.pop("<<", [])
        inherited: dict[str, Any] = {}
        for defaults in reversed(merged) if isinstance(merged, list) else [merged]:
            if not isinstance(defaults, dict):
                raise ApplyRefused(f"line {node.start_mark.line + 1}: << needs a mapping.")
            inherited |= defaults
        return inherited | mapping

    def _add(self, document: object, directory: Path) -> None:
        if not isinstance(document, dict):
            raise ApplyRefused(f"A file must contain one or more of the sections {', '.join(_SECTIONS)}.")
        for section, content in document.items():
            if section.startswith("x-"):  # a place to define anchors, as in a Compose file
                continue
            if section not in _SECTIONS:
                raise ApplyRefused(f"{section} is not one of the sections {', '.join(_SECTIONS)}.")

            if isinstance(content, dict):
                for name, entry in content.items():
                    with resource_error_context(f"{section}: {name}"):  # msgspec's own message omits the name
                        _convert(section, {name: entry})
            added = _convert(section, content)
            if section == "schemas":
                for schema in added.values():
                    schema.file = str(directory / schema.file)
            setattr(self.declared, section, _merged(section, getattr(self.declared, section), added))


def read_text(path: Path) -> str:
    """Return the content of a file. Raises ApplyRefused."""
    try:
        return read_text_file(path)
    except InvalidFile as error:
        raise ApplyRefused(str(error)) from None
    except OSError as error:
        raise ApplyRefused(f"{path} can't be read: {error.strerror}.") from None


def format_yaml(section: str, content: object) -> str:
    """Return the YAML text for a file that contains one section."""
    plain = msgspec.json.decode(msgspec.json.encode({section: content}))
    return yaml.safe_dump(plain, sort_keys=False, allow_unicode=True, width=10_000)


def _secret(tag: str, name: str, directory: Path) -> str:
    if tag == "!file":
        return read_text(directory / name).rstrip("\n")
    if tag != "!env":
        raise ApplyRefused(
            "Only the !env and !file tags are supported. Put quotes around text that starts with !."
        )
    if not os.environ.get(name):
        raise ApplyRefused(f"The variable {name} is not set.")
    return os.environ[name]


def _convert(section: str, content: object) -> Any:
    try:
        return getattr(msgspec.convert({section: content}, Declarations, strict=False), section)
    except msgspec.ValidationError as error:
        raise ApplyRefused(str(error).replace("`$.", "`")) from None


def _merged(section: str, earlier: Any, added: Any) -> Any:
    if earlier is None or isinstance(added, list):
        return added if earlier is None else earlier + added
    if section == "acls":
        return earlier | {name: earlier.get(name, []) + rules for name, rules in added.items()}
    if repeated := earlier.keys() & added:
        raise ApplyRefused(f"{section}: {min(repeated)} is already declared in another file.")
    return earlier | added
