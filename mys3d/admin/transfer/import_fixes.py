"""Says how to fix what an import leaves out.

Invariant: every such finding has a fix, unless its own sentence names one. The fix is chosen when a finding is shown,
so stored findings keep their wording.
"""

from typing import Final

from mys3d.messages import Message, verbatim
from mys3d.model.imports import Verdict

_NO_FIX: Final = verbatim("")
# The first row that has the id of a finding, or of a message inside it, gives its fix.
_FIXES: Final[tuple[tuple[tuple[str, ...], Message], ...]] = (
    # These name their fix themselves.
    (
        (
            "migration.removal-not-planned", "migration.bucket-deleted", "migration.target-missing",
            "migration.target-for-others", "migration.replication", "migration.logging", "migration.requester-pays",
            "migration.public-policy-left-out", "migration.all-versions", "migration.marker-expiration",
            "imports.customer-key", "imports.not-planned", "imports.bucket-recreated",
            "import_source.hidden-key", "import_source.too-many-versions", "import_source.archived",
            "import_source.denied", "import_source.object-denied", "import_source.elsewhere",
            "import_source.other-region", "import_source.no-export",
            "import_volume.encrypted", "import_volume.tiered", "import_volume.unknown-compression",
            "import_volume.needs-kms-secret", "import_volume.users-encrypted", "import_volume.meta-format",
            "import_volume.erasure-coded", "import_volume.unknown-checksums", "import_volume.no-users",
            "import_volume.no-numpy", "import_volume.etag-mismatch", "import_volume.read-denied",
        ),
        _NO_FIX,
    ),
    # What this cluster has is in the way.
    (("migration.wider-policy",), Message("import_fixes.delete-policy")),
    (("migration.has-grants",), Message("import_fixes.make-private")),
    (("migration.is-replicated",), Message("import_fixes.stop-replication")),
    (("migration.is-website",), Message("import_fixes.delete-website")),
    (("migration.lacks-lock", "imports.not-lockable"), Message("import_fixes.enable-lock")),
    (
        (
            "migration.versioning-suspended", "migration.could-delete-more", "migration.needs-versioning",
            "imports.not-versioned",
        ),
        Message("import_fixes.enable-versioning"),
    ),
    (("migration.bucket-of-other",), Message("import_fixes.free-bucket-name")),
    (("migration.public-blocked",), Message("import_fixes.allow-public-policy")),
    (("migration.bucket-shared", "migration.has-abac"), Message("import_fixes.set-by-hand")),
    (("migration.exists-here",), Message("import_fixes.align-or-delete")),
    (("migration.changed-here", "migration.deleted-here"), Message("import_fixes.align")),
    (
        (
            "migration.gone-but-changed", "migration.gone-but-disabled", "migration.gone-but-stays",
            "imports.bucket-gone", "imports.only-here", "imports.source-emptied", "imports.gone-but-changed",
        ),
        Message("import_fixes.delete-here"),
    ),
    (("migration.key-of-root", "migration.reserved-name", "migration.reserved-parent"), Message("import_fixes.rename")),
    (
        (
            "migration.user-exists", "migration.key-exists", "migration.key-of-other", "users.ready-made-in-use",
            "migration.target-of-other-kind",
        ),
        Message("import_fixes.free-name"),
    ),
    (("migration.too-many", "imports.over-quota"), Message("import_fixes.make-room")),
    (
        ("imports.written-here", "imports.deleted-here", "imports.replaced-changed", "imports.differs-and-stays"),
        Message("import_fixes.copy-if-needed"),
    ),
    (("imports.locked", "imports.beneath-locked", "imports.differs-and-locked"), Message("import_fixes.wait-for-lock")),
    (("imports.not-encryptable",), Message("import_fixes.provide-key")),
    # Another finding is the cause.
    (
        (
            "migration.policy-differs", "migration.group-differs", "migration.owner-differs", "migration.deny-left-out",
            "imports.objects-not-imported",
        ),
        Message("import_fixes.fix-cause"),
    ),
    # Another pass would do it.
    (
        (
            "migration.not-created", "migration.not-updated", "migration.not-removed", "migration.not-adopted",
            "imports.version-missing", "imports.version-gone", "imports.details-differ", "imports.keeps-changing",
            "imports.not-served", "import_source.unsteady-versions",
        ),
        Message("import_fixes.repeat"),
    ),
    # The source has what this cluster does not.
    (("migration.unknown-parent",), Message("import_fixes.use-root-key")),
    (
        ("migration.external-user", "migration.external-group", "migration.external-parent"),
        Message("import_fixes.create-users"),
    ),
    (
        (
            "migration.foreign-principals", "migration.foreign-condition", "migration.acl", "migration.untranslatable",
            "migration.key-policy-untranslatable", "migration.bucket-policy-left-out", "migration.statement-left-out",
        ),
        Message("import_fixes.write-policy"),
    ),
    (("migration.invalid-bucket-name", "migration.invalid-name"), Message("import_fixes.rename")),
    (("migration.excluded-prefixes",), Message("import_fixes.expire-versions")),
    (
        (
            "migration.permanent", "migration.transition", "migration.event-bridge", "migration.mfa-delete",
            "migration.acceleration", "migration.ownership", "migration.unknown-target-kind",
        ),
        Message("import_fixes.accept"),
    ),
    (
        (
            "migration.setting-unsupported", "migration.setting-invalid", "migration.rule-invalid",
            "migration.event-rule-invalid", "migration.retention-invalid",
        ),
        Message("import_fixes.set-by-hand"),
    ),
    (
        (
            "import_volume.bitrot", "import_volume.file-missing", "import_volume.compressed-truncated",
            "import_volume.compressed-damaged", "import_volume.file-truncated", "import_volume.invalid-json",
            "import_volume.inline-bitrot", "import_volume.meta-missing", "import_volume.file-damaged",
            "import_volume.inline-damaged", "import_volume.wrong-size", "imports.etag-differs",
            "imports.unstable-bytes",
        ),
        Message("import_fixes.restore"),
    ),
)  # fmt: skip


def fix_of(verdict: Verdict, finding: Message) -> Message:
    """What to do about something that is left out or differs. Empty: nothing is, or the finding says it."""
    if verdict not in (Verdict.LEFT_OUT, Verdict.DIFFERENT):
        return _NO_FIX
    return next((fix for ids, fix in _FIXES if finding.find(*ids)), Message("import_fixes.correct-source"))
