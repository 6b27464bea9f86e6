"""Work on the directories of a node that is not running: check, read, recover or join."""
