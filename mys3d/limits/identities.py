"""Limits of users and their sessions.        Floor: ground."""

from typing import Final

account_users_max: Final = 1_000  # of an account other than root's
users_reserved: Final = 2_000  # of `users_max`: other accounts cannot create the last ones
sign_outs_max: Final = 64  # remembered one by one for each person: 2 KB
sign_outs_swept_max: Final = 16  # rows that a sign-out checks for expiry, after its own and from the start
coverage_comparisons_max: Final = 2_500  # of patterns that a request grants with those that limit its caller: 5 ms
