"""Commands that take, verify, restore and export backups."""
