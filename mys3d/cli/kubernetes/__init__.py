"""`mys3d kubernetes`: what the Helm chart runs beside the nodes.        Floor: top.

Law: members never depend on it. While it fails they serve and restart, and only joins, rollouts and evictions wait.
Source: docs/decisions/0066-a-controller-replaces-pods.md.
"""
