"""Pages about the health, nodes, disks and settings of the cluster."""
