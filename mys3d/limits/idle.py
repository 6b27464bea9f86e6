"""Limits of disks that sleep, and of a node that has nothing to do."""

from typing import Final

from mys3d.limits.units import MIB

disk_rest_seconds: Final = 5.0  # A hard disk may be asleep this long after a sync: the shortest timer of `hdparm -S`.
# How long a hard disk may take to spin up. Data sheets give up to 31 s, and the others are woken 2 s after the first.
spin_up_seconds_max: Final = 40.0
spin_up_notice_seconds: Final = 0.25  # A call to a disk that may be asleep counts as a spin-up when it takes this long.
spin_up_others_seconds: Final = 1.0  # When it takes this long, the node wakes its other hard disks.
spin_up_look_seconds: Final = 1.0  # The interval between checks for such calls, while a hard disk is in use.
spin_up_report_seconds: Final = 2.5  # The time within which a peer hears of a spin-up, and for which its report counts.
spin_up_backlog_seconds: Final = 10.0  # Deadlines wait this long after a spin-up, for the work that has piled up.
spin_up_postponed_seconds_max: Final = 90.0  # The most by which spin-ups postpone one deadline: two in a row.
# After this long without a sync, a hard disk is woken before a scan of its index, or if its registry is not in memory.
lookup_pause_seconds: Final = 60.0
lookups_per_waking: Final = 100  # After so many lookups in a thread, a hard disk is synced to show that it rotates.
lookup_cached_bytes_max: Final = 128 * MIB  # More metadata than this is not checked: its disks are woken.

# Outside the maintenance window, a node becomes quiet when it has applied no command for this long.
quiet_after_seconds: Final = 30.0
quiet_look_seconds: Final = 0.9  # For how long it keeps the answer to whether it is quiet: less than between two ticks.
quiet_disk_seconds: Final = 30.0  # The interval at which a quiet node checks its blob directories, from memory.
quiet_duty_seconds: Final = 10.0  # The interval at which a quiet node checks members, plans, keys and mirrors.
quiet_ping_seconds: Final = 3.0  # The interval between the pings of a quiet node. Silence is noticed as soon as ever.
raft_idle_after_seconds: Final = 5.0  # When the log has not changed for this long, heartbeats become rarer.
raft_idle_seconds: Final = 0.5  # The interval between heartbeats then: half of the shortest election timeout.
idle_ping_after_seconds: Final = 10.0  # When the log has not changed for this long, a node pings as a quiet one does.
store_damage_look_seconds: Final = 2.0  # The interval at which an idle single node asks whether a read has met damage.
idle_duty_seconds: Final = 60.0  # The interval between checks of members or of full nodes, unless an event comes.
