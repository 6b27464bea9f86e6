"""Commands that import another S3 store."""
