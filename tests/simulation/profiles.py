"""Kinds of faults and traffic: each looks for one family of mistakes.        Floor: tests. Called by: run, mutants.

Law: a profile is hard on the cluster and breaks no promise that the product makes, so a run of the true product under
any of them is good. Which one a seed has follows from the seed: one in three has any weather, the others take turns.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial

from mys3d import limits
from mys3d.config.cluster_settings import ErasureCoding, SingleMachineWrites
from tests.simulation.hardware import EQUAL, UNEQUAL, Fleet

MIX = {"put": 40, "get": 35, "head": 5, "list": 5, "delete": 10, "create": 5, "replace": 5, "broken": 3}


@dataclass(frozen=True, slots=True)
class Profile:
    """What a run is like. `faults`: seconds between two of a kind, on average; None: any kind may be there or not."""

    what: str
    faults: Mapping[str, float] | None = None
    clusters: tuple[str, ...] = ("AAA", "AAA", "AAA", "AAA", "AAAA", "AAAAA")  # the zone of each node, as they join
    fleets: tuple[Fleet, ...] = (EQUAL,)
    settings: Mapping[str, tuple[object, ...]] = field(
        default_factory=dict
    )  # of the cluster, with values to choose from
    claims_seconds: float = 30.0  # between two tests of what status says, on average
    clients_count: int = 5
    is_saturated: bool = False  # clients send more than the links carry: few writes end, and repair never catches up
    rotators_count: int = 3  # operators who rotate keys, now and then at the same time
    gc_periods_ms: tuple[int, ...] = (300, 1_000, 3_000)
    log_keeps: tuple[int, ...] = (20, 60, limits.log_keep_entries)
    mix: Mapping[str, int] = field(default_factory=lambda: MIX)  # parts of each kind of request
    hot_share: float = 0.0  # of requests that go to two keys
    is_loyal: bool = False  # each client keeps to one node: who waits for one that is cut off stops no other
    blocks_count: int = 40  # so many that one is often named by nothing, and put again while it is collected
    compression_chance: float = 0.0  # that the bucket compresses, and half of what is sent shrinks
    flush_chance: float = 0.02  # that a write of rows is followed by a flush of all of them
    rounds: Mapping[str, int] = field(default_factory=dict)  # parts of each kind of round in the life of disks
    first_count: int | None = None  # of the nodes that exist before the faults begin; None: all
    has_snapshots: bool = False  # snapshots of the bucket are taken, read and deleted all the time
    features: frozenset[str] = frozenset()  # of a combined run, see `features`


PROFILES = {
    "any-weather": Profile(
        "every kind of brief fault may be there, rare or frequent",
        clusters=("AAA", "AAA", "AAA", "AAA", "AAB", "ABC", "ABC", "ABC", "AAAA", "AABC", "AAAAA", "AABBC"),
        fleets=(EQUAL, UNEQUAL),
        has_snapshots=True,
        compression_chance=0.5,
    ),
    "hot-keys": Profile(
        "most requests go to two keys, while nodes stop hearing their leader",
        faults={"mute leader": 5.0, "mute and kill leader": 4.0, "shake": 8.0},
        mix={**MIX, "put": 40, "get": 70, "delete": 5, "replace": 15, "list": 2, "remove": 5},
        hot_share=0.7,
        is_loyal=True,
    ),
    "fast-gc": Profile(
        "garbage is collected at once, while nodes restart and proposals are on their way for seconds",
        faults={"mute follower": 5.0, "late proposal": 3.0, "kill": 5.0, "restart": 15.0},
        gc_periods_ms=(200, 300),
        mix={**MIX, "put": 50, "delete": 30, "get": 20},
        blocks_count=12,
        has_snapshots=True,
    ),
    "rotten-journal": Profile(
        "bits flip in what the journal of one node synced last, and its rows forget as much",
        faults={"rot in fresh batches": 5.0, "power": 8.0, "kill": 10.0},
        log_keeps=(limits.log_keep_entries,),
        flush_chance=0.004,
    ),
    "torn-journal": Profile(
        "power fails inside calls on the journal, again and again",
        faults={"power in the journal": 1.5, "power": 10.0, "power all": 15.0},
        log_keeps=(60, limits.log_keep_entries),
    ),
    "short-log": Profile(
        "logs are cut behind twenty entries, while nodes are away",
        faults={"isolate": 2.5, "power": 8.0, "power all": 15.0},
        log_keeps=(20,),
        has_snapshots=True,
        is_loyal=True,
        flush_chance=0.004,
    ),
    "coming-and-going": Profile(
        "nodes join, leave, are drained and die while the layout changes",
        faults={"leave": 6.0, "join": 5.0, "drain": 15.0, "kill": 6.0, "isolate": 12.0, "kill leader": 15.0},
        clusters=("AAAA", "AAAAA", "AABC", "AABBC"),
        has_snapshots=True,
    ),
    "five-voters": Profile(
        "leaders of five voters come and go",
        faults={"kill leader": 4.0, "mute leader": 5.0, "isolate": 8.0, "power": 8.0, "slow link": 6.0},
        clusters=("AAAAA",),
    ),
}
_AIMED = [name for name in PROFILES if name != "any-weather"]

_SOON_DEAD = {"dead_after_ms": (2_000, 5_000, 60_000)}
_SOON_REBUILT = {"dead_after_ms": (2_000, 5_000), "rebuild_after_ms": (2_000, 6_000)}
_SMALL_DISKS = (Fleet(disks_mib=(2, 2, 2.5, 3)),)
# Faults last, machines differ, and status is put to the test every few seconds. There is less traffic: it costs most.
_lasting = partial(
    Profile, fleets=(UNEQUAL,), claims_seconds=5.0, clients_count=2, rotators_count=0, gc_periods_ms=(1_000, 3_000)
)
_LASTING = {
    "partial-partitions": _lasting(
        "links are cut in one direction or in both, so that nodes disagree about who is there",
        faults={"cut link": 12.0, "cut link of leader": 6.0, "split": 40.0, "kill": 20.0},
        clusters=("AAA", "AAA", "ABC", "AAAA", "AAAAA", "AABBC"),
        settings=_SOON_DEAD,
        claims_seconds=3.0,
        clients_count=3,
    ),
    "zones": _lasting(
        "nodes join zone by zone, and whole zones lose their power or their network",
        faults={"zone outage": 30.0, "isolate zone": 40.0, "node outage": 30.0, "cut link": 30.0},
        clusters=("AAABBCC", "AAABBCC", "AAABBC", "AABBCC", "AAABC", "AABBC", "AABC", "AABB", "AAB"),
        settings=_SOON_DEAD,
    ),
    "slow-links": _lasting(
        "links have 5 to 1,000 Mbit/s and disks differ, while nodes are away and lose their blobs",
        faults={"throttle": 15.0, "node outage": 25.0, "wipe of blobs": 20.0, "kill": 20.0},
        clusters=("AAA", "AAA", "ABC", "AAAA", "AABBC"),
        fleets=(Fleet((1, 1, 4), (), (0.002, 0.002, 0.02), (20, 100, 1_000, 1_000)),),
        gc_periods_ms=(30_000,),  # longer than a push takes
        clients_count=3,
        is_saturated=True,
        blocks_count=8,
    ),
    "broken-chains": _lasting(
        "each position of a chain is killed, paused, cut off or slowed down during an upload, which must succeed",
        faults={"broken chain": 0.5},
        clusters=("AAA", "AAA", "ABC", "AAB", "AAAA", "AAAAA", "AABBC"),
        fleets=(Fleet((1,), (), (0.002, 0.002, 0.02), (1_000,)),),
        gc_periods_ms=(30_000,),
        claims_seconds=30.0,
    ),
    "full-disks": _lasting(
        "objects fill disks of unequal size and are deleted, while nodes crash",
        faults={"fill": 8.0, "kill": 15.0, "power": 20.0, "node outage": 40.0},
        clusters=("AA", "AAA", "AAA", "AAAA", "AABBC"),
        fleets=_SMALL_DISKS,
        gc_periods_ms=(500, 1_000),
        blocks_count=8,
    ),
    "two-nodes": _lasting(
        "every write needs both nodes, which crash, lose their blobs and lose each other",
        faults={"kill": 25.0, "power in a call": 25.0, "cut link": 40.0, "wipe of blobs": 25.0, "slow disk": 25.0},
        clusters=("AA", "AB"),
        clients_count=5,
        rotators_count=1,
    ),
    "no-operator": _lasting(
        "copies are rebuilt within seconds, while nodes die for good, or only seem to",
        faults={"death": 12.0, "node outage": 15.0, "isolate": 25.0, "cut link": 30.0, "kill leader": 25.0},
        clusters=("AAAA", "AAAA", "AABC", "AAAAA", "AABBC", "AABBCC", "AAABBCC"),
        settings=_SOON_REBUILT,
        claims_seconds=8.0,
    ),
    "no-room": _lasting(
        "a node dies for good while the disks of the others are full",
        faults={"death when full": 3.0, "kill": 25.0},
        clusters=("AAAA", "AAAA", "AABC", "AAAAA"),
        fleets=_SMALL_DISKS,
        settings=_SOON_REBUILT,
        claims_seconds=12.0,
        blocks_count=8,
    ),
}
PROFILES |= _LASTING

# Machines with several disks. A zone W in `clusters` is a witness.
_drives = partial(Fleet, (1, 1, 2, 8), (), (0.0005, 0.002, 0.002, 0.015))
_CRASHES = {"kill": 25.0, "power": 25.0, "power in a call": 12.0, "restart": 40.0, "scrub": 30.0}
_machine = partial(
    Profile,
    faults=_CRASHES,
    clusters=("A",),
    claims_seconds=15.0,
    clients_count=2,
    rotators_count=0,
    gc_periods_ms=(500, 1_000, 3_000),
    blocks_count=12,
    rounds={"failures": 1},
)
_pair = partial(
    _machine,
    faults={
        "kill": 25.0,
        "power in a call": 25.0,
        "kill leader": 30.0,
        "node outage": 20.0,
        "cut link": 25.0,
        "slow link": 15.0,
    },
    clusters=("AAW", "ABW"),
    fleets=(_drives(drives_counts=(0, 0, 2, 3), survives=(1,)),) * 2
    + (_drives(drives_counts=(2, 3), survives=(1, 2)),),
    claims_seconds=5.0,
    is_loyal=True,
    clients_count=3,
)
MACHINES = {
    "two-disks": _machine(
        "one machine loses one of its two disks, again and again",
        fleets=(_drives(drives_counts=(2,)),),
        rotators_count=1,
    ),
    "four-disks": _machine(
        "one machine loses one or two of its four disks",
        fleets=(_drives(drives_counts=(4,), survives=(None, None, 1)),),
    ),
    "six-disks": _machine(
        "one machine loses one or two of its six disks, and further ones when the copies are back",
        fleets=(_drives(drives_counts=(6,), survives=(None, 1)),),
    ),
    "changing-disks": _machine(
        "disks are added, replaced and removed, and `survive` is changed, while others fail",
        fleets=(_drives(drives_counts=(2, 3, 4, 6), survives=(None, None, 0, 1)),),
        rounds={"failures": 1, "add": 2, "remove": 3, "survive": 3},
    ),
    "witness": _pair(
        "two machines and a witness crash and lose each other; every write needs both machines",
    ),
    "single-machine-writes": _pair(
        "the same, and one machine writes alone while the other one is away",
        settings={"single_machine_writes": (SingleMachineWrites.ON,)},
    ),
    "growth": _machine(
        "one disk becomes four, then come a second machine, a witness and a third machine",
        faults={"kill": 25.0, "power in a call": 25.0},
        clusters=("AAWA", "ABWC"),
        first_count=1,
        fleets=(_drives(drives_counts=(1,)),),
    ),
}
_TURNS = (*list(MACHINES)[:4] * 4, "witness", "single-machine-writes", "single-machine-writes", "growth")
PROFILES |= MACHINES

# Erasure coding. The rounds are those of `coded_rounds`.
_alike = partial(Fleet, (3, 3, 4, 4), (), (0.0005, 0.002, 0.002, 0.015))  # with more difference shards save no space
_CODING = {
    "erasure_coding": (ErasureCoding.ON,),
    "erasure_coding_after_ms": (0, 0, 1_500),
    "survive": (1, 2, 2),
    "dead_after_ms": (2_000, 5_000, 60_000),
    "rebuild_after_ms": (4_000, 1_800_000),
    "repair_bytes_per_second": (0, 30_000, 60_000),  # then a move takes many epochs
}
_CUTS = {"kill": 20.0, "power": 25.0, "power in a call": 15.0, "power all": 60.0, "isolate": 25.0, "one way": 30.0}
_coded = partial(
    _machine,
    faults={**_CUTS, "mute follower": 15.0, "kill leader": 40.0, "slow link": 15.0},
    settings=_CODING,
    claims_seconds=20.0,
    gc_periods_ms=(300, 500, 1_000),
    mix={**MIX, "get": 20, "delete": 20, "list": 1},
    compression_chance=0.15,
    rounds={"failures": 6, "survive": 2, "add": 1, "remove": 1, "join": 2, "drain": 2},
)
CODED = {
    "coded-machine": _coded(
        "one machine writes shards to its four to six disks, which fail and change",
        faults=_CRASHES,
        fleets=(_alike(drives_counts=(4, 4, 5, 6), survives=(1, 2)),),
        rounds={"failures": 5, "survive": 2, "add": 1, "remove": 2},
    ),
    "coded-cluster": _coded(
        "three to six machines with one disk each are lost and replaced, join and leave",
        clusters=("AAA", "AAAA", "AAAA", "AAAA", "AAAAA", "AAAAAA", "AABBCC"),
        fleets=(_alike(drives_counts=(1,)),),
        rounds={"failures": 5, "survive": 2, "join": 2, "drain": 2},
    ),
    "coded-disks": _coded(
        "three or four machines with unequal disks lose disks and whole machines",
        clusters=("AAA", "AAA", "ABC", "AAAA"),
        fleets=(_alike(drives_counts=(1, 2, 2, 3)), _alike(drives_counts=(2,)), _drives(drives_counts=(2, 3))),
    ),
    "coded-lag": _coded(
        "nodes lag and install snapshots while forms and plans change, and epochs are short",
        faults={"mute follower": 4.0, "isolate": 10.0, "slow link": 4.0, "kill": 10.0, "slow disk": 12.0},
        clusters=("AAA", "AAAA", "AAAA"),
        fleets=(_alike(drives_counts=(1, 1, 2)),),
        gc_periods_ms=(200, 300),
        log_keeps=(20,),
        blocks_count=8,
        rounds={"failures": 1, "survive": 4, "add": 1, "join": 1, "drain": 2},
    ),
    "coded-growth": _coded(
        "further machines join one that has shards",
        faults={"kill": 20.0, "power in a call": 15.0},
        fleets=(_alike(drives_counts=(3, 4), survives=(1, 2)),),
        rounds={"failures": 3, "join": 3, "survive": 1},
    ),
}
_CODED_TURNS = (*list(CODED)[:4] * 2, "coded-machine", "coded-growth")
PROFILES |= CODED

# SSDs beside hard disks. They take no turns with the profiles above, whose seeds stay as they are.
_SHARES = (0.4, 0.6, 0.75)
TIERED = {
    "tiered-disks": _machine(
        "tiering is switched on a machine with SSDs and hard disks, which fail and change",
        fleets=(_drives(drives_counts=(2, 3, 4, 6), survives=(None, None, 0, 1), hard_disk_shares=_SHARES),),
        rounds={"failures": 3, "add": 1, "remove": 1, "survive": 1, "tiering": 3},
    ),
    "coded-tiers": _coded(
        "the same with shards, on one or three machines",
        faults=_CRASHES,
        clusters=("A", "A", "AAA"),
        fleets=(_alike(drives_counts=(4, 5, 6), survives=(1, 2), hard_disk_shares=_SHARES),),
        rounds={"failures": 3, "survive": 1, "add": 1, "remove": 1, "tiering": 4},
    ),
}
PROFILES |= TIERED

# A maintenance window, and hard disks that sleep outside it. Their story is that of `sleeping_world`.
_WINDOWS = {"maintenance_window": ("02:00-06:00 Europe/Berlin", "23:30-01:00 America/New_York", "12:00-13:00 UTC")}
_SHARDS = {"erasure_coding": (ErasureCoding.ON,), "erasure_coding_after_ms": (0, 1_500), "survive": (1, 2)}
_rotating = partial(Fleet, (3, 3, 4, 4), (), (0.002, 0.002, 0.015), hard_disk_shares=(1.0, 0.75, 0.6))
_sleeping = partial(
    Profile,
    faults={"kill": 12.0, "power": 12.0, "power in a call": 12.0},
    clusters=("A",),
    settings=_WINDOWS,
    clients_count=2,
    gc_periods_ms=(1_000, 2_000),
    mix={**MIX, "get": 20, "delete": 20, "list": 1},
    blocks_count=12,
)
SLEEPING = {
    "sleeping-machine": _sleeping(
        "one machine keeps copies on two to four disks, of which some or all rotate",
        fleets=(_rotating(drives_counts=(2, 3, 4), survives=(None, 1)),),
    ),
    "sleeping-coded-machine": _sleeping(
        "one machine writes shards to four or five such disks",
        settings=_WINDOWS | _SHARDS,
        fleets=(_rotating(drives_counts=(4, 4, 5), survives=(1, 2)),),
    ),
    "sleeping-cluster": _sleeping(
        "three machines with two such disks each convert their copies to shards in the window",
        clusters=("AAA",),
        settings=_WINDOWS | _SHARDS,
        fleets=(_rotating(drives_counts=(2,)),),
    ),
}
PROFILES |= SLEEPING

# Appends. These take no turns either.
_APPENDING = {**MIX, "append": 90, "put": 8, "delete": 5, "get": 30, "list": 2}
APPENDING = {
    "appends": Profile(
        "writers race to append while leaders die, proposals are late and garbage is collected at once",
        faults={"kill leader": 6.0, "mute leader": 8.0, "late proposal": 5.0, "power": 12.0, "isolate": 12.0},
        gc_periods_ms=(200, 300, 1_000),
        mix=_APPENDING,
        hot_share=0.5,
        blocks_count=12,
        has_snapshots=True,
    ),
    "coded-appends": _coded(
        "appends to objects in shards, on one or three machines whose disks fail",
        faults=_CRASHES,
        clusters=("A", "AAA"),
        fleets=(_alike(drives_counts=(4, 5), survives=(1, 2)),),
        mix=_APPENDING,
        hot_share=0.5,
        compression_chance=0.0,
        rounds={"failures": 3, "survive": 1},
    ),
}
PROFILES |= APPENDING

# This one takes no turns either.
WRONG_CLOCKS = "wrong-clocks"
PROFILES[WRONG_CLOCKS] = Profile(
    "machines boot with clocks that are wrong by days or years, while snapshots are locked and deleted",
    faults={"boot with a wrong clock": 3.0, "kill": 15.0, "node outage": 30.0},
    clusters=("AA", "AAA", "AAA", "AABBC"),
    claims_seconds=10.0,
    clients_count=2,
    has_snapshots=True,
)


def profile_of(seed: int, *, has_disks: bool = False, has_coding: bool = False, has_sleep: bool = False) -> str:
    """The default profile of a seed. `has_disks`: among those of `MACHINES`. `has_coding`: among those of `CODED`.
    `has_sleep`: among those of `SLEEPING`."""
    if has_sleep:
        return list(SLEEPING)[seed % len(SLEEPING)]
    if has_coding or has_disks:
        turns = _CODED_TURNS if has_coding else _TURNS
        return turns[seed % len(turns)]
    names = (_AIMED, ["any-weather"], list(_LASTING))[seed % 3]
    return names[seed // 3 % len(names)]
