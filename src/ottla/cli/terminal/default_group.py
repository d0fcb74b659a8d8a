"""A click group with a default subcommand, so that `ottla topics` means `ottla topics show`."""

from itertools import pairwise, takewhile

import click
from click.shell_completion import CompletionItem


class DefaultGroup(click.Group):
    """A group whose first subcommand is the default. Options may come before the subcommand's name."""

    @property
    def _default(self) -> click.Command:
        return next(iter(self.commands.values()))

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if args in (["-h"], ["--help"]) or (ctx.resilient_parsing and not args):
            return super().parse_args(ctx, args)

        options = [option for option in self._default.params if isinstance(option, click.Option)]
        with_value = {name for option in options if not option.is_flag for name in option.opts}
        for index, (previous, word) in enumerate(pairwise(["", *takewhile(lambda word: word != "--", args)])):
            if word in self.commands and previous not in with_value:
                return super().parse_args(ctx, [word, *args[:index], *args[index + 1 :]])
        return super().parse_args(ctx, [str(self._default.name), *args])

    def collect_usage_pieces(self, ctx: click.Context) -> list[str]:
        return ["[COMMAND]", *self._default.collect_usage_pieces(ctx)]

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_commands(ctx, formatter)
        self._default.format_options(ctx, formatter)

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        if incomplete.startswith("-"):
            return self._default.shell_complete(ctx, incomplete)
        subcommands = super().shell_complete(ctx, incomplete)
        return subcommands + self._default.params[0].shell_complete(ctx, incomplete)
