"""The command `takeover`."""
