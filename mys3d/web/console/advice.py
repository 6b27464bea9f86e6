"""Plans and refusals about nodes and disks, in the words of the console.        Floor: web. Called by: the pages.

The admin calls advise someone at a terminal, with commands and flags. Each sentence that is known here is replaced by
one that names the controls of the console. Any other is shown as it came.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from typing import Final

from mys3d.admin.plans import Comparison, Plan
from mys3d.errors import Rejected
from mys3d.messages.units import odds
from mys3d.web.console.drawing import count, size
from mys3d.web.console.durations import estimate
from mys3d.web.console.forms import FieldError
from mys3d.web.console.frame import Visit
from mys3d.web.console.words import retold, values_in

_OVERRIDABLE: Final = ": check where the disk is mounted; --force uses it all the same"
_ALREADY: Final = "{path} is already a disk of this node."
_TOO_FEW_LEFT: Final = "Too few disks would remain: {left} of the {count} that are needed. Add a disk first."
_SYSTEM_DISK: Final = "{path} is on the same file system as {place}. Its own disk may not be mounted."
_NO_ROOM: Final = "The copies would not fit on {node}. Delete {size} of objects, or add a disk there."

# The first entry that matches counts. {rest} stands for the advice that is dropped.
REWORDED: Final = {
    # Paths of disks
    "expected an absolute path{rest}": "Enter the full path at which the disk is mounted, such as /mnt/disk5.",
    "{path} is a disk of this node that is out of service{rest}": "{path} has failed. Press Replace in its row.",
    "{path} is a disk of this node already{rest}": _ALREADY,
    "{path} is a directory of this node already{rest}": _ALREADY,
    "{path} is not a disk of {node}: {rest}": "{path} is not a disk of {node}. Load the page again.",
    "{path} is in service: to change its disk{rest}": "{path} is in service. Remove it first, then replace it.",
    "{path} is in service: {rest}": "{path} is in service. Mount the new disk at another path, and enter that one.",
    "the data directory {path} cannot get another path{rest}": "The data directory keeps its path. Enter {path}.",
    "{path} is not empty ({names}): {rest}": "{path} is not empty: it contains {names}. Enter an empty directory.",
    "{path} is not a directory": "{path} is not a directory.",
    "{path} has too little free space{rest}": "{path} has too little free space.",
    "{path} belongs to cluster {rest}": "{path} holds the data of another cluster. Erase the disk first.",
    "{path} may hold shards of the node {rest}": (
        "{path} may hold shards of another node. Erase the disk only when no shards are missing."
    ),
    "{path} belongs to the node {rest}": "{path} holds the data of another node. Erase the disk first.",
    "{path} and {other}, a directory of this node, would lie{rest}": "{path} overlaps with the disk {other}.",
    "{path} holds the directory that this node knows as {other}: {rest}": (
        "{path} holds the disk that was at {other}. Press Replace in the row of that disk, and enter this path."
    ),
    "a witness stores no objects{rest}": "A witness stores no objects, so it takes no further disks.",
    # Doubts about a path, which the operator may override
    "nothing is mounted at {path}, where {rest}": "Nothing is mounted at {path}, although /etc/fstab lists it.",
    "{path} is on the same disk ({disk}) as {other}, so they would fail together": (
        "{path} is on the same physical disk as {other}, so they would fail together."
    ),
    "{path} is on the same file system as {place}, is its own disk mounted?": _SYSTEM_DISK,
    "{path} is on the same file system as {place}: is its own disk mounted?": _SYSTEM_DISK,
    "{path} is on the system disk": "{path} is on the system disk.",
    "{path} holds blobs of this cluster that may{rest}": "{path} holds data that may belong to another node.",
    # Too few disks, or too little room
    "no other directory than {rest}": "This is the only disk in service. Add another disk first.",
    "each blob is kept on {count} disks, and {left} would be left{rest}": _TOO_FEW_LEFT,
    "the metadata is kept on {count} disks, and {left} would be left{rest}": _TOO_FEW_LEFT,
    "without {path} there is room for {room} of blobs, and this node holds {size}: {rest}": (
        "The other disks have room for {room}, and this node holds {size}. Add a disk first, or delete objects."
    ),
    "survive {survive} needs {needed} disks{where}, and {node} has {count} in service{rest}": (
        "This fault tolerance needs {needed} separate disks on {node}, which has {count}. Add a disk there."
    ),
    "{stored} of objects do not fit on {node} with {count} copies: delete {size}, {rest}": _NO_ROOM,
    "with survive {survive}, {node} would keep {count} copies, which do not fit: delete {size}, {rest}": _NO_ROOM,
    "the software of {node} does not know{rest}": "The software of {node} is too old. Upgrade it first.",
    # Erasure coding
    "without {what}, up to {percent} % of the erasure-coded data has fewer than eight shards: {rest}": (
        "Up to {percent} % of the coded data cannot be read without {what}. Bring back what is down first."
    ),
    "without {what}, erasure coding cannot keep survive {rest}": (
        "Erasure coding needs {what}. First add a disk or node, lower the fault tolerance, or disable erasure coding."
    ),
    "without {what}, the {stored} of objects do not fit: {rest}or delete {size}": (
        "The objects would not fit without {what}. Add a disk or node first, or delete {size} of objects."
    ),
    "{stored} of objects do not fit as {form}: {rest}delete {size}": (
        "The objects would not fit. Add a disk or node first, or delete {size} of objects."
    ),
    "erasure coding needs survive 1 or 2{rest}": "Erasure coding needs a fault tolerance of 1 or 2.",
    "no erasure code survives {rest}": (
        "No erasure code gives this fault tolerance on these disks. Add a disk or node, or choose a lower one."
    ),
    "erasure coding is less durable than three copies{rest}": (
        "Erasure coding is less durable than three copies: an object depends on more disks, and repair is slower."
    ),
    "survive 1 is for data that has a backup{rest}": (
        "With erasure coding, choose this only for data that has a backup."
    ),
    "reads of coded objects cross the network{rest}": (
        "Reads of erasure-coded objects cross the network, and take more CPU and more disk seeks."
    ),
    "reads of coded objects take more disk seeks{rest}": "Reads of erasure-coded objects take more disk seeks.",
    "shards would take about as much space as copies{rest}": (
        "Erasure coding saves no space on this hardware. It begins once more disks or nodes make it worthwhile."
    ),
    "most of the stored data is too small{rest}": (
        "Most of the stored data is too small to be erasure-coded, so little space is saved."
    ),
    "erasure coding then begins, with the code {code}": "Erasure coding then begins, with the code {code}.",
    "the erasure code is then {after} instead of {before}": "The erasure code changes from {before} to {after}.",
    "erasure coding is then impossible{rest}": "Erasure-coded objects are converted back to copies.",
    "erasure coding then saves no space{rest}": (
        "Erasure coding then saves no space, so new objects keep their copies."
    ),
    "objects that are coded already stay coded, as {code} shards": (
        "Objects that are already erasure-coded stay so, with the code {code}."
    ),
    "too few disks work to rebuild the missing shards{rest}": (
        "Too few disks work to rebuild the missing shards. Nothing is rebuilt until you add or replace a disk."
    ),
    "with less protection, about {size} would be usable{rest}": (
        "With a fault tolerance of 1, about {size} would be usable."
    ),
    "the protection is restored only when you add a disk or machine, or delete {size}": (
        "The protection is restored only when you add a disk or node, or delete {size} of objects."
    ),
    # Nodes
    "{node} does not answer, {rest}": "{node} is offline, and is needed for this. Start it first.",
    "{node} does not answer: {rest}": "{node} is offline. Start it, or replace it if it is lost.",
    "only {node} can hold the objects{rest}": "{node} is the only node that stores objects. Add another node first.",
    "{node} is running: {other} reaches it{rest}": "{node} still answers {other}. Repair the network, or stop it.",
    "{node} holds the only copy of {what} last writes: {command}": (
        "{node} has the only copy of some writes. Start it. To accept their loss instead, run `{command}`."
    ),
    "{node} answers{rest}": "{node} is online. Only a node that is offline can be replaced.",
    # Notes of a plan
    "{path} stays": "The removal of {path} is cancelled.",
    "until it is empty, {rest}": "You can cancel the removal until the disk is empty.",
    "objects that have their only copy on {path} stay unreadable{rest}": (
        "Objects that have their only copy on {path} stay unreadable. To list them, run mys3d lost."
    ),
    "if the command that starts the node names only {path}, name a remaining disk there": (
        "If the command that starts the node names only {path}, change it to name a remaining disk."
    ),
    "partitions move between the nodes{rest}": "Data is rebalanced between the nodes, by their new capacities.",
    "to survive the loss of a disk, add another{rest}": "To survive a disk failure, add a second disk or node.",
    "{node} has one disk, and is down if{rest}": "{node} has one disk, and stops if that disk fails.",
    "these figures assume separate drives{rest}": (
        "These figures assume separate drives, but some directories may share one. Declare the drives in node.drives."
    ),
    "the disks do not protect each other{rest}": "The disks do not protect each other at a fault tolerance of 0.",
    "{node} is down if the disk with its metadata fails{rest}": (
        "At a fault tolerance of 0, {node} stops if the disk with its metadata fails."
    ),
    "with two disks on each machine, survive 2{rest}": (
        "With two disks in each node, a fault tolerance of 2 also covers the loss of a node and a disk at once."
    ),
    "three machines keep a copy of every object{rest}": (
        "Three nodes keep a copy of every object, so this matters only with erasure coding, or with fewer nodes."
    ),
    "a write is acknowledged when two machines{rest}": (
        "A write is acknowledged once two nodes have it. Until the third has it too, it survives one failure."
    ),
    "the usable space is then {after} instead of {before}": "Usable space changes from {before} to {after}.",
    "{node} then keeps every object on {count} disks": "{node} then keeps every object on {count} disks.",
}


def reworded(visit: Visit, sentence: str) -> str:
    """Return a sentence of an admin call as the console says it. Commands stand in backticks."""
    if sentence.endswith(_OVERRIDABLE):
        doubts = [reworded(visit, doubt) for doubt in sentence.removesuffix(_OVERRIDABLE).split("; ")]
        return " ".join([*doubts, visit.t("Check where the disk is mounted, or tick “Use this path anyway”.")])
    for original, text in REWORDED.items():
        if (values := values_in(original, sentence)) is not None:
            return visit.t(text, **values)
    return retold(visit.language, sentence)


@contextmanager
def refusal_at(visit: Visit, field: str) -> Iterator[None]:
    """Show the refusal of an admin call next to this field, reworded."""
    try:
        yield
    except Rejected as error:
        raise FieldError(field, reworded(visit, error.detail), status=HTTPStatus.CONFLICT) from error


def effects_of(visit: Visit, action: str, plan: Plan) -> list[str]:
    """Return the paragraphs of the question before a change of disks or of the fault tolerance."""
    before, after, stored, copied = (
        size(each, visit.language)
        for each in (plan.usable_before_bytes, plan.usable_after_bytes, plan.stored_bytes, plan.copied_bytes)
    )
    if before == after:
        effects = [visit.t("Usable space stays at {size}.", size=after)]
    else:
        effects = [visit.t("Usable space changes from {before} to {after}.", before=before, after=after)]
    effects[0] += " " + visit.t("Stored now: {size}.", size=stored)
    if plan.copied_bytes:
        text = visit.t(
            "About {size} will be copied while requests continue. On busy hard disks that takes {time}.",
            size=copied,
            time=estimate(visit, plan.seconds_most),
        )
        effects.append(text)
    if plan.coding is not None:
        effects += _of_coding(visit, plan.coding)
    if plan.lowers:
        figures = "; ".join(retold(visit.language, figure) for figure in plan.lowers)
        effects.append(f"{visit.t('This lowers the protection:')} {figures}.")
    return [f"{action} {_survived(visit, plan)}", *effects, *(reworded(visit, note) for note in plan.notes)]


def _of_coding(visit: Visit, coding: Comparison) -> Iterator[str]:
    before, after = coding.before, coding.after
    if after.code:
        yield visit.t(
            "Objects above 512 KiB are stored with the erasure code {code}. That applies to about {large} of the "
            "stored data. Of smaller objects, which keep their copies, only {small} would fit.",
            code=after.code,
            large=size(coding.large_bytes, visit.language),
            small=size(coding.usable_small_bytes, visit.language),
        )
    elif before.code:
        yield visit.t("New objects keep their copies.")
    if coding.room_bytes:
        yield visit.t("The change needs up to {size} of free space.", size=size(coding.room_bytes, visit.language))
    if before.repair_seconds_most and after.repair_seconds_most:
        yield visit.t(
            "On busy hard disks, the repair of a full disk takes {before} now, and {after} afterwards.",
            before=estimate(visit, before.repair_seconds_most),
            after=estimate(visit, after.repair_seconds_most),
        )
    if before.blob_loss_chance is None or after.blob_loss_chance is None:
        yield visit.t("The risk of loss is not compared, because the data lacks its full protection now.")
        return
    yield visit.t(
        "The estimated risk of losing any data in a year is 1 in {before} now, and 1 in {after} afterwards.",
        before=count(odds(before.blob_loss_chance), visit.language),
        after=count(odds(after.blob_loss_chance), visit.language),
    )


def _survived(visit: Visit, plan: Plan) -> str:
    tolerance = plan.tolerance
    if not tolerance.disks_without_loss and not plan.survives_fewer_disks:
        return visit.t("As before, the failure of one disk can lose data.")
    if not tolerance.disks_without_loss:
        return visit.t("Afterwards, the failure of one disk can lose data.")
    return visit.tn(
        tolerance.disks_without_loss,
        "Afterwards, any {count} disk can fail without loss of data.",
        "Afterwards, any {count} disks can fail without loss of data.",
    )
