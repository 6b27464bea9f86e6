"""The errors of the fixtures."""


class StoreError(RuntimeError):
    """A store cannot be started, reached or used. The text says what to do, so pytest shows it without a traceback."""


class Refused(StoreError):
    """A store has responded, and has not done what was asked."""
