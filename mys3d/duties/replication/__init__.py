"""Replicate buckets to other S3 stores."""
