"""The console: pages of the admin port, for people.        Floor: web. Called by: app.

Law: a page acts with the rights of the person who is signed in, and never serves the bytes of an object.
"""
