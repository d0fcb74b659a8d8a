"""The options and steps of the backup, restore and standby commands."""
