"""Parses the login module in `sasl.jaas.config`: `CLASS required KEY="VALUE" …;` (`JaasConfig`)."""

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ottla.config.config_exception import ConfigException

_TOKEN = re.compile(
    r"""(?P<space>\s+|//[^\n]*|/\*.*?\*/)|"(?P<double>(?:\\.|[^"\\])*)"|'(?P<single>(?:\\.|[^'\\])*)'"""
    r"""|(?P<word>[\w$.+-]+)|(?P<symbol>.)""",
    re.DOTALL,
)
_ESCAPED = re.compile(r"\\(.)", re.DOTALL)
_SECRET_OPTION = re.compile("password|secret|^user_", re.IGNORECASE)
_FLAGS = ("REQUIRED", "REQUISITE", "SUFFICIENT", "OPTIONAL")
_Token = tuple[str, bool]
"""A token's text, and whether it is a symbol such as `;`."""
_END = (";", True)
_EQUALS = ("=", True)
_OPEN = ("{", True)
_CLOSE = ("}", True)


class LoginModule(NamedTuple):
    """A login module. `repr()` hides its options, because they contain passwords."""

    name: str
    """The name of the module's Java class."""
    options: Mapping[str, str]

    @property
    def text(self) -> str:
        """The module in the syntax that `parse_jaas` accepts."""
        options = [f'{key}="{_quoted(value)}"' for key, value in self.options.items()]
        return " ".join([self.name, "required", *options]) + ";"

    def __repr__(self) -> str:
        return f"LoginModule({self.name}, [hidden])"


def parse_jaas(text: str) -> LoginModule:
    """Parse the login module in `text`. Raises ConfigException, without revealing any passwords."""
    tokens = _tokens(text)
    modules = [_module(name, tokens) for name, _ in tokens]
    if not modules:
        raise ConfigException("Login module not specified in JAAS config")
    if len(modules) > 1:
        raise ConfigException(
            f"JAAS config property contains {len(modules)} login modules, should be 1 module"
        )
    return modules[0]


def parse_jaas_file(text: str) -> dict[str, list[LoginModule]]:
    """Parse a JAAS file into login modules, keyed by section. Raises ConfigException."""
    tokens = _tokens(text)
    sections = dict[str, list[LoginModule]]()
    for section, _ in tokens:
        if next(tokens, _END) != _OPEN:
            raise ConfigException(f"The section {section} of the JAAS file does not start with {{")

        modules = sections[section] = []
        for token in tokens:
            if token == _CLOSE:
                break
            modules.append(_module(token[0], tokens))
        else:
            raise ConfigException(f"The section {section} of the JAAS file does not end with }}")
        next(tokens, _END)  # a semicolon
    return sections


def _quoted(value: str) -> str:
    return value.replace("\\", "\\\\").replace('"', '\\"')


def _module(name: str, tokens: Iterator[_Token]) -> LoginModule:
    """Parse the tokens that follow a module's name."""
    flag, _ = next(tokens, ("", True))
    if not flag:
        raise ConfigException("Login module control flag not specified in JAAS config")
    if flag.upper() not in _FLAGS:
        raise ConfigException(f"Invalid login module control flag '{flag}' in JAAS config")

    options: dict[str, str] = {}
    for token in tokens:
        if token == _END:
            return LoginModule(name, options)
        key = token[0]
        equals = next(tokens, _END)
        (value, is_symbol) = next(tokens, _END)
        if equals != _EQUALS or is_symbol:
            # If a password contains a quotation mark, the rest of the password is parsed as a key. We must
            # not show that key.
            shown = "[hidden]" if any(map(_SECRET_OPTION.search, options)) else key
            raise ConfigException(f"Value not specified for key '{shown}' in JAAS config")
        options[key] = value
    raise ConfigException("JAAS config entry not terminated by semi-colon")


def _tokens(text: str) -> Iterator[_Token]:
    for token in _TOKEN.finditer(text):
        kind = token.lastgroup
        assert kind is not None, "each alternative has a name"
        if kind in ("double", "single"):
            yield _ESCAPED.sub(r"\1", token[kind]), False
        elif kind != "space":
            yield token[kind], kind == "symbol"
