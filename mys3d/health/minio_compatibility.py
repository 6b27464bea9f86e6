"""The problems of members that treat regions, role ARNs or CORS differently, or have different keys of MinIO.

Invariant: a change of the cluster's settings is suggested only if all members that answered then agree.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from mys3d import limits
from mys3d.config.cluster_settings import ClusterSettings
from mys3d.config.minio_compatibility import Compatibility
from mys3d.health.reports import Reports
from mys3d.messages import Remedy
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf
from mys3d.registry.levels import LEVEL

CONFIGURED_DIFFERENTLY: Final = Template(
    "minio-compatible-differs",
    Kind.MINIO_COMPATIBLE_DIFFERS,
    Severity.WARNING,
    "cluster_problems.minio-compatible-differs",
    "cluster_problems.minio-compatible-differs-risk",
    "cluster_problems.minio-compatible-differs-remedy",
)
NOT_INHERITED: Final = Template(
    "minio-compatible-not-inherited",
    Kind.MINIO_COMPATIBLE_DIFFERS,
    Severity.WARNING,
    "cluster_problems.minio-compatible-differs",
    "cluster_problems.minio-compatible-differs-risk",
    "cluster_problems.minio-compatible-not-inherited-remedy",
    (
        Remedy(
            "settings",
            {"minio_compatible": "on", "minio_region": ValueOf("region"), "minio_origins": ValueOf("origins")},
        ),
    ),
)
KMS_KEY_DIFFERS: Final = Template(
    "minio-kms-key-differs",
    Kind.MINIO_KMS_KEY_DIFFERS,
    Severity.WARNING,
    "cluster_problems.minio-kms-key-differs",
    "cluster_problems.minio-kms-key-differs-risk",
    "cluster_problems.minio-kms-key-differs-remedy",
)


def kms_key_problems(reports: Reports) -> Iterator[Problem]:
    groups: dict[bytes, list[NodeId]] = {}
    for node, answer in reports.answers.items():
        if node not in reports.witnesses:
            groups.setdefault(answer.minio_kms_fingerprint, []).append(node)
    if len(groups) > 1 and reports.settings.has_minio_access:
        yield KMS_KEY_DIFFERS.problem(nodes="; ".join(sorted(map(reports.named, groups.values()))))


def compatibility_problems(reports: Reports) -> Iterator[Problem]:
    answers = ((node, answer.compatibility) for node, answer in reports.answers.items())
    own = {node: each for node, each in answers if each is not None and node not in reports.witnesses}
    groups = _groups(own, reports.settings)
    if len(groups) < 2:
        return
    nodes = "; ".join(sorted(f"{reports.named(members)} ({_described(each)})" for each, members in groups.items()))
    model = next((each for each in own.values() if each.is_on), None)
    if model is not None and all(member.level >= LEVEL for member in reports.members):
        wanted = model.as_cluster_settings()
        origins = wanted["minio_origins"]
        is_whole = len(origins) <= limits.problem_value_length_max
        if is_whole and len(_groups(own, msgspec.structs.replace(reports.settings, **wanted))) == 1:
            yield NOT_INHERITED.problem(nodes=nodes, region=model.region, origins=origins)
            return
    yield CONFIGURED_DIFFERENTLY.problem(nodes=nodes)


def _groups(own: dict[NodeId, Compatibility], settings: ClusterSettings) -> dict[Compatibility, list[NodeId]]:
    """Group the nodes by how they answer. All those without MinIO's leniency are one group."""
    groups: dict[Compatibility, list[NodeId]] = {}
    for node, each in own.items():
        effective = each.within(settings)
        groups.setdefault(effective if effective.is_on else Compatibility(False), []).append(node)
    return groups


def _described(compatibility: Compatibility) -> str:
    if not compatibility.is_on:
        return "s3.minio_compatible=false"
    region = [f"s3.region={compatibility.region}"] if compatibility.region else []
    return ", ".join(["s3.minio_compatible=true", *region, f"s3.cors_origins={','.join(compatibility.origins)}"])
