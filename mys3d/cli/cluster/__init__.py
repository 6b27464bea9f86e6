"""Commands about the health, members and disks of a cluster."""
