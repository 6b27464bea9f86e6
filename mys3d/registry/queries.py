"""What other rooms may read of the registry.        Floor: registry (pure). Called by: engine, operations, consensus.

Law: a query is a function of one reader, so its answer is one consistent state; every list has a limit. Each lies with
its noun; writers are called by rules only.
"""

from mys3d.registry.append_rows import numbered_parts as appended_parts
from mys3d.registry.append_rows import pieces as appended_pieces
from mys3d.registry.bodies import bodies_dead, bodies_expired, dead_body, extent, reapable_from
from mys3d.registry.buckets import bucket_by_id, buckets, buckets_of, cors
from mys3d.registry.buckets import find as bucket
from mys3d.registry.cluster import cluster, gc_epoch, settings
from mys3d.registry.cluster import held_until as gc_held_until
from mys3d.registry.coding_plans import coded_totals, coding_plan
from mys3d.registry.encryption_keys import encryption_key, encryption_keys, newest_key
from mys3d.registry.entries import applied, now, outcome
from mys3d.registry.keyring import credential, credentials, key_generation, keyring, root_credential
from mys3d.registry.layout import layout
from mys3d.registry.members import has_token, incarnations, member, members, voters
from mys3d.registry.parts import bodies_with_leftovers as leftovers
from mys3d.registry.parts import named_parts, part_lengths_of, parts_of, plain_parts_of, uploaded_parts
from mys3d.registry.parts import part_at as part
from mys3d.registry.passwords import password
from mys3d.registry.references import (
    average_copies,
    average_partition,
    form_of,
    referenced,
    references_count,
    with_forms,
)
from mys3d.registry.rights import groups, members_of, policies, policy, rights
from mys3d.registry.root_keys import current_root_key, is_key_refused
from mys3d.registry.single_machine import single_copies, single_writer
from mys3d.registry.uploads import completed, upload, uploads_orphaned
from mys3d.registry.users import access_keys, called, find_user, user, user_named, user_of_email, users
from mys3d.registry.versions import find as version
from mys3d.registry.versions import live, newest

__all__ = [
    "access_keys",
    "appended_parts",
    "appended_pieces",
    "applied",
    "average_copies",
    "average_partition",
    "bodies_dead",
    "bodies_expired",
    "bucket",
    "bucket_by_id",
    "buckets",
    "buckets_of",
    "called",
    "cluster",
    "coded_totals",
    "coding_plan",
    "completed",
    "cors",
    "credential",
    "credentials",
    "current_root_key",
    "dead_body",
    "encryption_key",
    "encryption_keys",
    "extent",
    "find_user",
    "form_of",
    "gc_epoch",
    "gc_held_until",
    "groups",
    "has_token",
    "incarnations",
    "is_key_refused",
    "key_generation",
    "keyring",
    "layout",
    "leftovers",
    "live",
    "member",
    "members",
    "members_of",
    "named_parts",
    "newest",
    "newest_key",
    "now",
    "outcome",
    "part",
    "part_lengths_of",
    "parts_of",
    "password",
    "plain_parts_of",
    "policies",
    "policy",
    "reapable_from",
    "referenced",
    "references_count",
    "rights",
    "root_credential",
    "settings",
    "single_copies",
    "single_writer",
    "upload",
    "uploaded_parts",
    "uploads_orphaned",
    "user",
    "user_named",
    "user_of_email",
    "users",
    "version",
    "voters",
    "with_forms",
]  # fmt: skip
