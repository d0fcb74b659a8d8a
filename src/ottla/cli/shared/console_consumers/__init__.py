"""Options and formatters that the two console consumers share."""
