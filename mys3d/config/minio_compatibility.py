"""How a node treats regions, role ARNs and CORS: by its own settings, or by those of its cluster.

Invariant: a node with its own `s3.minio_compatible` inherits nothing, and any other keeps its own region and origins.
Source: docs/decisions/0147.
"""

from typing import Any

import msgspec

from mys3d.config.cluster_settings import ClusterSettings, MinioCompatible


class Compatibility(msgspec.Struct, frozen=True):
    """The settings `s3.minio_compatible`, `s3.region` and `s3.cors_origins` of one node."""

    is_on: bool | None = None  # None: as the cluster says
    region: str = ""  # empty: none is configured
    origins: tuple[str, ...] = ()

    @property
    def accepts_any_region(self) -> bool:
        return bool(self.is_on) and not self.region

    def within(self, settings: ClusterSettings) -> "Compatibility":
        """Return what holds for this node in a cluster with these settings."""
        if self.is_on is not None or settings.minio_compatible == MinioCompatible.OFF:
            return self
        origins = self.origins or tuple(sorted(filter(None, settings.minio_origins.split(","))))
        return Compatibility(True, self.region or settings.minio_region, origins)

    def as_cluster_settings(self) -> dict[str, Any]:
        """Return the settings with which nodes that have none of their own answer as this one does."""
        if not self.is_on:
            return {"minio_compatible": MinioCompatible.OFF}
        origins = ",".join(self.origins)
        return {"minio_compatible": MinioCompatible.ON, "minio_region": self.region, "minio_origins": origins}
