"""The console: pages of the admin port, for people.

Invariant: a page acts with the rights of the person who is signed in, and never serves the bytes of an object.
"""
