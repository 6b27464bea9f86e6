"""CPU time of the erasure code: ISA-L as mys3d calls it, pyeclib's own interface, and the reference.

Run `make bench-erasure`. The rounds are interleaved, and the medians are in nanoseconds for each byte of a blob.
"""

import os
import statistics
import sys
import time
from collections.abc import Callable
from functools import partial

from pyeclib.ec_iface import ECDriver

from mys3d.cli.run.serving import bound_heaps
from mys3d.erasure import isal, reference
from mys3d.erasure.shards import encode
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of

LENGTH = 4 << 20
ROUNDS = 15
RESULTS = [memoryview(bytearray(LENGTH // 8)) for _ in range(8)]  # reused, as a node reuses its buffers


def multiplying(multiply: isal.Multiply, data: bytes, parity_count: int) -> None:
    size = LENGTH // 8
    factors = reference.factors_of(tuple(range(8)), tuple(range(8, 8 + parity_count)))
    sources = [memoryview(data)[start : start + size] for start in range(0, LENGTH, size)]
    multiply(factors, sources, RESULTS[:parity_count])


def main() -> None:
    bound_heaps()
    data = os.urandom(LENGTH)
    blob = BlobRef(digest_of(data), LENGTH)
    for count in (2, 4, 8):
        works: dict[str, Callable[[], object]] = {
            "ISA-L": partial(multiplying, isal.fastest(), data, count),
            "pyeclib": partial(ECDriver(k=8, m=count, ec_type="isa_l_rs_cauchy").encode, data),
            "reference": partial(multiplying, reference.multiply, data, count),
            "with hashes and check": partial(encode, blob, data, range(8 + count)),
        }
        times: dict[str, list[float]] = {name: [] for name in works}
        for _ in range(ROUNDS):
            for name, work in works.items():
                began = time.process_time_ns()
                work()
                times[name].append((time.process_time_ns() - began) / LENGTH)
        figures = ", ".join(f"{name} {statistics.median(each):.2f}" for name, each in times.items())
        sys.stdout.write(f"8+{count}: {figures}\n")


if __name__ == "__main__":
    main()
