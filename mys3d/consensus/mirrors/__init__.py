"""Keep the journal and the registry on several disks of one node."""
