"""Read a running S3 store as the source of an import."""
