"""Assess a cluster: what its members report, which losses it survives, and what needs an operator.

Invariant: nothing is claimed that the members have not just confirmed.
"""
