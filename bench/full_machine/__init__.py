"""A machine with four disks and a million erasure-coded blobs. docs/develop/benchmarks.md describes the method."""
