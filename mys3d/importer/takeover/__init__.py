"""Takes over the volume of a stopped MinIO at the first start of a node."""
