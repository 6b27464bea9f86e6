"""What the five APIs share: S3, IAM with STS, MinIO's admin API, the admin API and the console.        Floor: api.

Each request takes the same steps: authenticate, authorise, run, audit.
"""
