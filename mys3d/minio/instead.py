"""Calls of MinIO that are not answered here, and what to use in their place. Called by:
front.

Invariant: the sentence names a command that exists: `mc` prints it as it is.
"""

from collections.abc import Mapping
from typing import Final

from mys3d.messages import Message

_INSTEAD: Final[Mapping[str, Message]] = {  # the longest one that a path begins with counts
    "alerts": Message("minio.instead-of-alerts"),
    "background-heal": Message("minio.instead-of-background-heal"),
    "bandwidth": Message("minio.instead-of-metrics"),
    "cancel-job": Message("minio.instead-of-jobs"),
    "clear-config-history-kv": Message("minio.instead-of-config-history"),
    "config": Message("minio.instead-of-config"),
    "cordon": Message("minio.instead-of-cordon"),
    "delete-bucket-compression": Message("minio.instead-of-compression"),
    "describe-job": Message("minio.instead-of-jobs"),
    "export-bucket-metadata": Message("minio.instead-of-export-bucket-metadata"),
    "export-iam": Message("minio.instead-of-export-iam"),
    "force-unlock": Message("minio.instead-of-force-unlock"),
    "generate-job": Message("minio.instead-of-jobs"),
    "get-bucket-compression": Message("minio.instead-of-compression"),
    "heal": Message("minio.instead-of-heal"),
    "healthinfo": Message("minio.instead-of-healthinfo"),
    "help-config-kv": Message("minio.instead-of-config"),
    "iam-entity-report": Message("minio.instead-of-iam-entity-report"),
    "idp": Message("minio.instead-of-idp"),
    "idp-config/ldap": Message("minio.instead-of-ldap"),
    "idp/ldap": Message("minio.instead-of-ldap"),
    "inspect-data": Message("minio.instead-of-healthinfo"),
    "kms": Message("minio.instead-of-kms"),
    "license": Message("minio.instead-of-license"),
    "list-config-history-kv": Message("minio.instead-of-config-history"),
    "list-jobs": Message("minio.instead-of-jobs"),
    "list-notification-targets": Message("minio.instead-of-list-notification-targets"),
    "list-supported-job-types": Message("minio.instead-of-jobs"),
    "log": Message("minio.instead-of-log"),
    "metrics": Message("minio.instead-of-metrics"),
    "obdinfo": Message("minio.instead-of-healthinfo"),
    "pools": Message("minio.instead-of-pools"),
    "profil": Message("minio.instead-of-profile"),
    "query": Message("minio.instead-of-query"),
    "rebalance": Message("minio.instead-of-rebalance"),
    "replication": Message("minio.instead-of-replication"),
    "restore-config-history-kv": Message("minio.instead-of-config-history"),
    "revoke-tokens": Message("minio.instead-of-revoke-tokens"),
    "scanner": Message("minio.instead-of-scanner"),
    "set-bucket-compression": Message("minio.instead-of-compression"),
    "set-config-kv": Message("minio.instead-of-set-config-kv"),
    "site-replication": Message("minio.instead-of-site-replication"),
    "speedtest": Message("minio.instead-of-profile"),
    "start-job": Message("minio.instead-of-jobs"),
    "status-job": Message("minio.instead-of-jobs"),
    "temporary-account-info": Message("minio.instead-of-temporary-account-info"),
    "tier": Message("minio.instead-of-tier"),
    "top": Message("minio.instead-of-top"),
    "trace": Message("minio.instead-of-trace"),
    "update": Message("minio.instead-of-update"),
}


def sentence(path: str) -> Message:
    """What to tell the sender of a call that is not in the table."""
    name = path.removeprefix("/minio/").removeprefix("admin/").removeprefix("v3/").removeprefix("v4/")
    found = _INSTEAD.get(max((start for start in _INSTEAD if name.startswith(start)), key=len, default=""))
    return Message("minio.unsupported", advice=found or Message("minio.see-help"))
