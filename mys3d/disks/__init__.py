"""The local disks of a node: identity, class, sleep, stalls, and the state of each directory on them."""
