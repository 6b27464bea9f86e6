"""A year of a home server: what its clients do every day, and what its operator does on some days."""

import json
import resource
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from random import Random
from typing import Final

from tests.harness.software import TODAY, Software
from tests.operator.site import Disk
from tests.year.figures import Figures, allocated_mb, cpu_seconds, memory_mb, rows_and_outcomes_mb
from tests.year.home import Home, wait_until_idle
from tests.year.restic import Documents, Restic

DAYS_COUNT: Final = 365
SETTLED_DAY: Final = 60  # by then every rule removes as much as is added
REPOSITORY, LOGS = "backups", "logs"
SNAPSHOTS_COUNT: Final = 14
# One pack of restic holds half of this small repository, so a prune can reach the default threshold of the alarm.
ALARM_PERCENT: Final = 90
BACKUPS_COUNT: Final = 7
LOGS_COUNT: Final = 20  # each day
LOG_DAYS: Final = 10
RULES: Final = f"""<LifecycleConfiguration>
<Rule><ID>old</ID><Filter/><Status>Enabled</Status><Expiration><Days>{LOG_DAYS}</Days></Expiration>
<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>
<AbortIncompleteMultipartUpload><DaysAfterInitiation>3</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>
<Rule><ID>markers</ID><Filter/><Status>Enabled</Status>
<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration></Rule>
</LifecycleConfiguration>"""
VERSIONING: Final = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
WINDOW: Final = "02:00-04:00 UTC"
BACKUP_AT: Final = "03:30"
# Snapshots are due at midnight. In the window, the steps are as long as half a period of garbage collection.
NIGHT: Final = ((0, 1), (0, 3), *((hour, minute) for hour in (2, 3) for minute in range(1, 60, 5)), (4, 5))


class Year:
    def __init__(self, home: Home, release: Software, restic: Path, dice: Random) -> None:
        """Set up the server with `release`, as the manual describes."""
        self.home, self.program, self._dice = home, restic, dice
        self.machine = home.machine(release, [home.disk(f"hdd{number}") for number in range(1, 5)])
        self.machine.spares += [home.disk("hdd5"), home.disk("hdd6")]
        self.destination = home.disk("usb").path / "nightly"
        self.documents = Documents(home.top / "documents", dice)
        self.logs: dict[str, bytes] = {}
        home.go_to(self.machine, 12)
        self._boot()
        self.say("survive", 2, "--erasure-coding", "--yes")
        self.say("settings", f"maintenance_window={WINDOW}")
        key = json.loads(self.say("handover", REPOSITORY, "--expires", "never", "--json"))
        self.keys = key["access_key"], key["secret_key"]
        self.restic = Restic(restic, home, self.machine, REPOSITORY, self.keys)
        self.restic.run("init")
        self.restic.back_up_and_prune(self.documents)
        locked = "--daily", SNAPSHOTS_COUNT, "--lock-daily", f"{SNAPSHOTS_COUNT}d", "--alarm", ALARM_PERCENT
        self.say("snapshot", "schedule", REPOSITORY, *locked, "--yes")
        schedule = "--at", BACKUP_AT, "--keep", BACKUPS_COUNT, "--verify-every", "7d"
        self.say("backup", "schedule", "set", self.destination, *schedule)
        for path, body in {LOGS: "", f"{LOGS}?versioning": VERSIONING, f"{LOGS}?lifecycle": RULES}.items():
            self.send("PUT", path, body.encode())
        self._pass_the_night()

    def say(self, *words: object) -> str:
        """The output of a command that has to succeed."""
        code, output = self.home.ask(self.machine, *words, seconds=600)
        assert code == 0, f"{words} ended with {code}:\n{output}\n{self.machine.node.log_tail()}"
        return output

    def send(self, method: str, path: str, body: bytes = b"") -> bytes:
        response = self.home.client(self.machine).send(method, path, body)
        assert response.is_ok, f"{method} {path}: {response}\n{self.machine.node.log_tail()}"
        return response.body

    def pass_a_day(self, acts: Iterable["Act"]) -> Figures:
        """From one noon to the next, with the operator's acts at its beginning."""
        for act in acts:
            self.home.note(f"# {act.__name__.replace('_', ' ')}")
            act(self)
        self.home.go_to(self.machine, 21)
        self._write_logs()
        before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime
        self.restic.back_up_and_prune(self.documents)
        restic_seconds = resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime - before
        before = cpu_seconds(self.machine.node.pid)
        self._pass_the_night()
        return self._figures(cpu_seconds(self.machine.node.pid) - before, restic_seconds)

    def require_health(self) -> None:
        status = self.home.status(self.machine)
        assert (status["health"], status["problems"]) == ("healthy", []), f"{status['health']}: {status['problems']}"

    def _pass_the_night(self) -> None:
        for hour, minute in (*NIGHT, (12, 0)):
            self.home.go_to(self.machine, hour, minute)
        assert self.machine.node.is_running, self.machine.node.log_tail()

    def _write_logs(self) -> None:
        """New objects, an overwrite, and an upload that is never completed. Only lifecycle rules delete them."""
        date = time.strftime("%Y-%m-%d", time.gmtime(self.home.now()))
        for key in ("latest", *(f"{date}/{number}" for number in range(LOGS_COUNT))):
            self.logs[key] = self._dice.randbytes(self._dice.choice([300, 5_000, 40_000]))
            self.send("PUT", f"{LOGS}/{key}", self.logs[key])
        upload = self.send("POST", f"{LOGS}/{date}/cut-off?uploads").decode().split("UploadId>")[1].removesuffix("</")
        self.send("PUT", f"{LOGS}/{date}/cut-off?partNumber=1&uploadId={upload}", self._dice.randbytes(600_000))

    def _figures(self, maintenance_seconds: float, restic_seconds: float) -> Figures:
        files = [path for disk in self.machine.disks for path in disk.path.rglob("*") if path.is_file()]
        volumes = [path for path in files if path.suffix == ".volume"]
        logs = [path for path in files if path.parent.name in ("journal", "audit") or path.name.startswith("LOG")]
        return Figures(
            allocated_mb(volumes),
            allocated_mb(set(files).difference(volumes, logs)),
            *rows_and_outcomes_mb(self.machine.disks[0].path / "registry"),
            allocated_mb(logs),
            allocated_mb(self.destination.rglob("*")),
            memory_mb(self.machine.node.pid),
            maintenance_seconds,
            restic_seconds,
        )

    def _boot(self) -> None:
        self.home.boot(self.machine)
        assert self.home.serves(self.machine)
        wait_until_idle(self.machine)

    # --- The operator's acts

    def reboot(self) -> None:
        self.home.halt([self.machine])
        self._boot()

    def upgrade(self) -> None:
        """0.13 commits no time while it is idle, so the morning looks like a stop, as the changelog warns."""
        self.home.halt([self.machine])
        self.machine.node.software = TODAY
        self._boot()
        self.say("clock", "confirm", "--yes")

    def lose_power_for_hours(self) -> None:
        """The machine has no time source, so the operator confirms its clock."""
        self.home.halt([self.machine], is_power_cut=True)
        self.home.go_to(self.machine, 17)
        self._boot()
        self.say("clock", "confirm", "--yes")

    def replace_a_working_disk(self) -> None:
        self.home.unmount(self._replace(self.machine.disks[1]))

    def replace_a_dead_disk(self) -> None:
        self.home.halt([self.machine])
        self.home.unmount(dead := self.machine.disks[1])
        self._boot()
        self._replace(dead)

    def _replace(self, old: Disk) -> Disk:
        new = self.machine.spares[0]
        self.say("disk", "replace", old.path, new.path, "--yes")
        self.machine.disks.remove(old)
        self.machine.disks.append(self.machine.spares.pop(0))
        self.machine.node.disks = [disk.path for disk in self.machine.disks]
        return old


Act = Callable[[Year], None]
# After the last one, the node runs for half a year.
ACTS: Final[dict[int, Act]] = {
    20: Year.reboot,
    45: Year.upgrade,
    100: Year.replace_a_working_disk,
    120: Year.lose_power_for_hours,
    150: Year.replace_a_dead_disk,
    180: Year.reboot,
}
