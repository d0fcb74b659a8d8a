"""Options and formatters shared by the console consumer and the console share consumer."""
