"""Which changes of a managed file need an acknowledgement, and which it may never make.

Invariant: the answers err on one side only. What cannot be shown to be harmless counts as a risk.
"""

import enum
from dataclasses import replace
from typing import Any

from mys3d.admin.declared.settings import Access
from mys3d.model.buckets import Bucket
from mys3d.model.encryption import DefaultEncryption
from mys3d.model.lifecycle import Action, Lifecycle, Rule
from mys3d.model.locks import LockRules, Mode
from mys3d.model.names import Instant
from mys3d.model.snapshot_schedules import ScheduleSettings
from mys3d.model.usage import Quota
from mys3d.policy import coverage
from mys3d.policy.language import PolicyFault, Statement
from mys3d.policy.minio import parse_policy


class Risk(enum.StrEnum):
    """The words of acknowledgements."""

    EXPIRE = "expire"
    OPEN = "open"
    COMPLIANCE = "compliance"
    WIDEN = "widen"
    LIFT = "lift"
    DISABLE = "disable"
    ENABLE = "enable"
    SECRET = "secret"


def weakens_lock(setting: str, bucket: Bucket, here: Any, wanted: Any) -> bool:
    """For values that differ."""
    if setting == "versioning":
        return bucket.lock is not None
    if isinstance(here, LockRules):
        return wanted is None or _retains_less(here, wanted)
    return isinstance(here, ScheduleSettings) and here.locks.longest > 0 and _is_weaker(here, wanted)


def _retains_less(here: LockRules, wanted: LockRules) -> bool:
    before, after = here.lock_at(Instant(0)), wanted.lock_at(Instant(0))
    if before is None or after is None:
        return before is not None
    return after.until < before.until or (before.mode is Mode.COMPLIANCE and after.mode is not Mode.COMPLIANCE)


def _is_weaker(here: ScheduleSettings, wanted: ScheduleSettings | None) -> bool:
    return here.strengthened_by(wanted or ScheduleSettings()) != wanted


def of_setting(setting: str, bucket: Bucket, here: Any, wanted: Any) -> list[Risk]:
    """For values that differ."""
    # Other locks of snapshots are longer ones, since `weakens_lock` has refused shorter ones.
    locks_snapshots = isinstance(wanted, ScheduleSettings) and wanted.locks != (here or ScheduleSettings()).locks
    applies = {
        Risk.OPEN: setting == "policy" and _opens(here, wanted),
        Risk.COMPLIANCE: locks_snapshots or (setting == "object_lock" and wanted.mode is Mode.COMPLIANCE),
        Risk.WIDEN: setting == "tags" and bucket.has_abac,  # policies can ask for them
        Risk.EXPIRE: _expires(setting, here, wanted),
        Risk.LIFT: _lifts(here, wanted),
    }
    return [risk for risk, is_present in applies.items() if is_present]


def _expires(setting: str, here: Any, wanted: Any) -> bool:
    if isinstance(wanted, Lifecycle):
        return _expires_more(() if here is None else here.rules, wanted.rules)
    if isinstance(here, ScheduleSettings):
        return _is_weaker(here, wanted)
    return setting in ("versioning", "trash_days") and (wanted or 0) < (here or 0)


def _expires_more(before: tuple[Rule, ...], after: tuple[Rule, ...]) -> bool:
    """True unless each expiry of the new rules is due no earlier by a former rule that matches the same objects."""
    for rule in (each for each in after if each.is_enabled):
        wider = [each for each in before if each.is_enabled and _matches_all_of(each, rule)]
        for versions in ("current", "noncurrent"):
            former = [action for each in wider for action in getattr(each, versions) if not action.storage_class]
            for action in (each for each in getattr(rule, versions) if not each.storage_class):
                if not any(_is_due_by(each, action) for each in former):
                    return True
    return False


def _matches_all_of(wide: Rule, narrow: Rule) -> bool:
    has_sizes = wide.above_bytes in (None, narrow.above_bytes) and wide.below_bytes in (None, narrow.below_bytes)
    return has_sizes and (narrow.prefix or "").startswith(wide.prefix or "") and set(wide.tags) <= set(narrow.tags)


def _is_due_by(early: Action, late: Action) -> bool:
    if (early.date is None) != (late.date is None):
        return False
    pairs = ((early.date, late.date), (early.days, late.days), (early.kept_count, late.kept_count))
    return all((one or 0) <= (other or 0) for one, other in pairs)


def _lifts(here: Any, wanted: Any) -> bool:
    if isinstance(here, Quota):
        after = wanted or Quota()
        pairs = ((here.bytes_max, after.bytes_max), (here.objects_max, after.objects_max))
        return any(one is not None and other is None for one, other in pairs)
    return isinstance(here, DefaultEncryption) and here.method is not None and not (wanted and wanted.method)


def _opens(here: Access | None, wanted: Access | None) -> bool:
    before, after = (_statements(each.text if each else "", has_principals=True) for each in (here, wanted))
    if before is None or after is None:
        return True
    # S3 does not call a statement public that is limited to a network, but everyone there needs no key.
    added = (replace(each, conditions=()) for each in coverage.not_in(after, before, is_deny=False))
    return any(each.is_public for each in added) or _loosens(before, after)


def loosens_policy(before: str, after: str) -> bool:
    """True when the policy of a user or group loses a Deny, a condition or an exception."""
    old, new = _statements(before), _statements(after)
    return old is None or new is None or _loosens(old, new)


def _loosens(before: tuple[Statement, ...], after: tuple[Statement, ...]) -> bool:
    if any(coverage.not_in(before, after, is_deny=True)):
        return True
    gone = coverage.not_in(before, after, is_deny=False)
    was_limited = any(each.conditions or each.is_not_actions or each.is_not_resources for each in gone)
    return was_limited and any(coverage.not_in(after, before, is_deny=False))


def denies(text: str) -> bool:
    """True when taking this policy from a user or group can give it more access."""
    return loosens_policy(text, "")


def widens_key(before: str, after: str) -> bool:
    """For the policies that limit a key. Empty: nothing does."""
    if not before or not after:
        return bool(before)
    new = parse_policy(after, has_principals=False).statements
    wanted = [coverage.Access(act, place.widest) for each in new for act in each.actions for place in each.resources]
    try:
        return coverage.uncovered(parse_policy(before, has_principals=False), wanted) is not None
    except PolicyFault:
        return True


def _statements(text: str, *, has_principals: bool = False) -> tuple[Statement, ...] | None:
    """None: an earlier release has stored a text that is refused today."""
    try:
        return parse_policy(text, has_principals=has_principals).statements if text else ()
    except PolicyFault:
        return None
