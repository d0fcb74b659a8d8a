"""Options, prompts, tables, colours and progress bars for Ottla's commands, based on `click` and `rich`."""
