"""Options, prompts, tables, colours and progress bars for Ottla's own commands, based on `click` and `rich`."""
