"""`ottla completion`: complete commands, options, topics and groups in bash, zsh or fish."""

import shlex
import sys
from collections.abc import Iterable
from typing import Final

from ottla.server.node.ottla_command import launcher, with_runnable_commands

HELP: Final = """\
Print a script for a shell. It completes commands, options, and the names of existing topics and groups, for
`ottla` and for Kafka's scripts such as kafka-topics.sh.

usage: ottla completion bash|zsh|fish

  bash   source <(ottla completion bash)          in ~/.bashrc
  zsh    source <(ottla completion zsh)           in ~/.zshrc, after compinit
  fish   ottla completion fish | source           in ~/.config/fish/config.fish
"""
_SCRIPTS: Final = {
    "bash": """\
_ottla() {
  local IFS=$'\\n'
  COMPREPLY=($(OTTLA completion --bash-words "${COMP_WORDS[@]:0:COMP_CWORD+1}" 2>/dev/null))
}
complete -o default -o nosort -F _ottla ottla TOOLS
""",
    "zsh": """\
_ottla() {
  local found=("${(@f)$(OTTLA completion --words "${(@)words[1,CURRENT]}" 2>/dev/null)}")
  [[ -n "$found" ]] && compadd -V ottla -- $found || _files
}
compdef _ottla ottla TOOLS
""",
    "fish": """\
for tool in ottla TOOLS
  complete -c $tool -f -a '(OTTLA completion --words (commandline -opc) (commandline -ct) 2>/dev/null)'
end
""",
}
"""By shell. OTTLA is replaced by the command that starts `ottla`, TOOLS by the names of Kafka's scripts."""


def run(arguments: list[str]) -> int:
    match arguments:
        case ["--words", *words]:
            from ottla.cli.completing.candidates import candidates

            return _print_lines(candidates(words))
        case ["--bash-words", *words]:
            from ottla.cli.completing.bash_words import join_words, replacement
            from ottla.cli.completing.candidates import candidates

            words = join_words(words)
            return _print_lines(replacement(each, words[-1]) for each in candidates(words))
        case [shell] if shell in _SCRIPTS:
            from ottla.cli.completing.candidates import TOOLS

            script = _SCRIPTS[shell].replace("TOOLS", " ".join(f"{tool}.sh" for tool in TOOLS))
            sys.stdout.write(script.replace("OTTLA", shlex.join(launcher())))
            return 0
        case ["-h" | "--help"]:
            sys.stdout.write(with_runnable_commands(HELP))
            return 0
    sys.stderr.write(with_runnable_commands(HELP))
    return 2


def _print_lines(lines: Iterable[str]) -> int:
    sys.stdout.write("".join(f"{line}\n" for line in lines))
    return 0
