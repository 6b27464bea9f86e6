"""Limits of the programs that the Helm chart runs beside the nodes.        Floor: ground."""

from typing import Final

from mys3d.limits.units import MIB

kubernetes_request_seconds: Final = 10.0  # The timeout of the API server, and of a node's health check.
kubernetes_answer_bytes_max: Final = 16 * MIB  # The size of the list of a release's pods; each takes about 15 KiB.
# The poll interval: less than the pause of a pod before it stops, so that no stop goes unnoticed.
kubernetes_poll_seconds: Final = 2.0
kubernetes_zone_attempts: Final = 5  # Attempts to read the labels of a machine; then the node starts without them.
kubernetes_exec_seconds: Final = 120.0  # The timeout of a command that the controller runs in a pod.
kubernetes_retry_seconds: Final = 15.0  # How often the controller tries a step again while no pod changes.
kubernetes_complaint_chars_max: Final = 8000  # How much of the error output of such a command is published.
kubernetes_apply_seconds: Final = 3600.0  # How long the Job of the chart waits for the declared file to be applied.
