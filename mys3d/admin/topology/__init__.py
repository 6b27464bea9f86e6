"""Calls that change members, disks and the fault tolerance, and their plans."""
