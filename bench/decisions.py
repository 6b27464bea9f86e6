"""What one decision costs: may this caller read that object?

python -m bench.decisions --rounds 200

Rows lie in a store as a node has it, and each decision looks them up again, as each request does. The table shows the
cheapest round, in microseconds: what else the machine does makes rounds dearer, and never cheaper.
"""

import argparse
import json
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final

import trio

from mys3d.auth.decisions import decide_at_once
from mys3d.consensus.store import RocksStore
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.members import Addresses
from mys3d.model.names import AccessKey, BucketName, NodeId, UserId
from mys3d.policy.decide import ANONYMOUS, Resource, Verdict
from mys3d.policy.facts import Context, Principal
from mys3d.registry import queries
from mys3d.registry.commands import Command, CreateBucket, CreateKey, CreateUser, InitialiseCluster
from mys3d.registry.documents import POLICY, BucketPolicy
from mys3d.registry.levels import LEVEL
from mys3d.registry.rights import changed, of_user
from mys3d.registry.transaction import Reader
from tests.consensus.memory import MemoryCluster

_NODE: Final = NodeId("1" * 32)
_OWNER, _MEMBER, _GUEST = (UserId(letter * 64) for letter in "abc")
_ROOT: Final = Principal(AccessKey("ROOT"), UserId("ROOT"), is_root=True)
_DECISIONS: Final = 200  # in a round
STATEMENTS: Final = 10


def policy(names: dict[str, Any]) -> str:
    """Ten statements, each for keys of its own and with a condition. The last one is about the key that is read."""
    statements = [
        {
            "Effect": "Allow",
            "Action": ["s3:GetObject", "s3:PutObject"],
            "Resource": f"arn:aws:s3:::*/{number}/*",
            "Condition": {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}},
        }
        | names
        for number in range(STATEMENTS)
    ]
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def _commands() -> Iterator[Command]:
    addresses = Addresses("n1:9000", "n1:9001", "n1:9002")
    yield InitialiseCluster(b"c" * 16, _NODE, "n1", b"i" * 16, addresses, "z1", 10**12, "us-east-1", LEVEL)
    for user, name, account in ((_OWNER, "ann", ""), (_MEMBER, "bob", _OWNER), (_GUEST, "eve", "")):
        yield CreateUser(user, name, "", account)
        yield CreateKey(AccessKey(name.upper()), b"", user)
    for bucket in ("plain", "ruled"):
        yield CreateBucket(BucketName(bucket), _OWNER, BucketConfiguration())
    yield changed(of_user(_MEMBER), None, inline=(("own", policy({})),))


async def rows() -> Reader:
    """The rows of a cluster with three users and two buckets, one of which has a policy."""
    registry = MemoryCluster().registry(_NODE)
    for command in _commands():
        await registry.propose(command)
    ruled = queries.bucket(registry.view(), BucketName("ruled"))
    assert ruled is not None
    await registry.propose(POLICY.put(ruled.id, BucketPolicy(policy({"Principal": "*"}))))
    return registry.view()


def cases(view: Reader) -> dict[str, Callable[[], Verdict]]:
    """A decision for each row of the table."""
    ports: Any = SimpleNamespace(registry=SimpleNamespace(view=lambda: view))
    context = Context("10.0.0.9", False, {}, {})
    plain, ruled = (queries.bucket(view, BucketName(name)) for name in ("plain", "ruled"))
    owner = Principal(AccessKey("ANN"), _OWNER, is_root=False)
    guest = Principal(AccessKey("EVE"), _GUEST, is_root=False)
    member = Principal(AccessKey("BOB"), _OWNER, is_root=False, member=of_user(_MEMBER))
    place = f"{STATEMENTS - 1}/key"
    callers = {"root": _ROOT, "owner": owner, "member, ten statements of its own": member}
    found = {f"no policy: {name}": (caller, plain) for name, caller in callers.items()}
    callers |= {"another user": guest, "unsigned": ANONYMOUS}
    found |= {f"ten statements: {name}": (caller, ruled) for name, caller in callers.items()}
    return {
        name: partial(decide_at_once, ports, caller, "s3:GetObject", Resource(bucket, place), context)
        for name, (caller, bucket) in found.items()
    }


def microseconds(decide: Callable[[], Verdict]) -> float:
    """A decision in one round."""
    start = time.thread_time()
    for _ in range(_DECISIONS):
        decide()
    return (time.thread_time() - start) / _DECISIONS * 1e6


def main(arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser("python -m bench.decisions", description=__doc__)
    parser.add_argument("--rounds", type=int, default=200)
    rounds = parser.parse_args(arguments).rounds
    found = trio.run(rows)
    with tempfile.TemporaryDirectory(prefix="mys3d-decisions-") as folder:
        store = RocksStore(Path(folder) / "rows")
        store.write(found.scan(b"", b"\xff" * 8))
        for name, decide in cases(store.reader()).items():
            assert decide().is_allowed, name
            print(f"{name:50} {min(microseconds(decide) for _ in range(rounds)):6.1f} us", flush=True)
        store.close()


if __name__ == "__main__":
    main(sys.argv[1:])
