"""What `mys3d survive` prints about erasure coding."""

from collections.abc import Iterator

from mys3d.admin.calls import CodingComparison, Protection, StorageScheme
from mys3d.messages.units import odds, size, span


def comparison_lines(coding: CodingComparison, stored_bytes: int) -> Iterator[str]:
    before, after = coding.before, coding.after
    yield f"  large objects  {_form(before)} now, {_form(after)} afterwards"
    if stored_bytes:
        share = f"{size(coding.large_bytes)}, or {round(100 * coding.large_bytes / stored_bytes)} %"
        yield f"  large enough   about {share} of what is stored"
    if after.code:
        small = f"up to 512 KiB keep {_copies(after)}; only {size(coding.usable_small_bytes)} of those would fit"
        yield f"  small objects  {small}"
    if coding.room_bytes:
        yield f"  room meanwhile up to about {size(coding.room_bytes)} on all disks together"
    yield f"  disk repair    {_repair(before)} now, {_repair(after)} afterwards, for one full disk"
    if after.loss_chance is None or after.blob_loss_chance is None:
        yield "  loss in a year not estimated: the risk is far higher than usual while shards are missing"
        return
    yield f"  loss in a year {_risks(before.loss_chance, after.loss_chance)}, by failed disks and machines"
    with_sectors = _risks(before.blob_loss_chance, after.blob_loss_chance)
    yield f"                 {with_sectors}, counting single objects lost to bad sectors"
    if before.loss_chance is None:
        yield "                 the present risk is not estimated, because the data lacks its full protection now"


def coding_state_lines(state: Protection) -> Iterator[str]:
    coding = state.coding
    if coding is None:
        return
    coded = f"{size(coding.coded_bytes)} are coded"
    if state.code:
        free = size(state.free_small_bytes)
        yield f"                objects of up to 512 KiB keep copies: {free} are free for those"
        yield f"  erasure code  {state.code}; {coded}"
    elif coding.is_on:
        yield f"  erasure code  on, but new objects keep their copies; {coded}"
    else:
        yield f"  erasure code  off; {coded}"
    if state.code and (coding.bytes_to_convert or coding.is_counting):
        left = f"{'at least ' * coding.is_counting}{size(coding.bytes_to_convert)}"
        yield f"  to be coded   {left}, including objects that are still too new"


def _risks(before: float | None, after: float) -> str:
    now = "" if before is None else f"1 in {odds(before):,} now, "
    return f"{now}1 in {odds(after):,} afterwards"


def _form(storage: StorageScheme) -> str:
    if storage.kept_code:
        return f"{storage.kept_code} shards (new ones {_copies(storage)})"
    return f"{storage.code} shards" if storage.code else _copies(storage)


def _copies(storage: StorageScheme) -> str:
    return "1 copy" if storage.copies_count == 1 else f"{storage.copies_count} copies"


def _repair(storage: StorageScheme) -> str:
    if not storage.repair_seconds_most:
        return "impossible"
    return f"{span(storage.repair_seconds_least)} to {span(storage.repair_seconds_most)}"
