"""Disks, mounts and files, as the operating system shows them."""
