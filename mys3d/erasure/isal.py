"""The fast path of the erasure code: Intel's ISA-L, as pyeclib's wheels bundle it.        Floor: erasure.

It is used only if it gives the same bytes as the reference for a sample. Its calls release the GIL and copy nothing.
Source: docs/decisions/0094-isa-l-through-cffi.md.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cache, lru_cache
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

import structlog
from blake3 import blake3

from mys3d import limits
from mys3d.erasure import reference
from mys3d.erasure.reference import Factors

Multiply = Callable[[Factors, Sequence[bytes | bytearray | memoryview], Sequence[memoryview]], None]

_DECLARATIONS: Final = """
void ec_init_tables(int k, int rows, unsigned char *a, unsigned char *gftbls);
void ec_encode_data(int len, int k, int rows, unsigned char *gftbls, unsigned char **data, unsigned char **coding);
"""
_TABLE_BYTES: Final = 32  # that ISA-L needs for each factor
_SYSTEM_NAMES: Final = ("libisal.so.2", "libisal.2.dylib")
_SAMPLE_BYTES: Final = 1088  # several of the widest vectors, and a rest

log = structlog.get_logger("mys3d.erasure")


class Isal:
    """One loaded library."""

    def __init__(self, name: str) -> None:
        """Raises OSError if it cannot be loaded."""
        import cffi  # with its C parser it takes 50 ms, which only nodes with shards should pay

        self._ffi: Final[Any] = cffi.FFI()
        self._ffi.cdef(_DECLARATIONS)
        self._library: Final[Any] = self._ffi.dlopen(name)
        self._tables: Final = lru_cache(maxsize=limits.erasure_recipes_kept_max)(self._make_tables)

    def multiply(
        self, factors: Factors, sources: Sequence[bytes | bytearray | memoryview], results: Sequence[memoryview]
    ) -> None:
        """As `reference.multiply`."""
        length = len(sources[0])
        if {len(each) for each in (*sources, *results)} != {length}:  # the library would pass the end of a buffer
            raise ValueError("the shards of one blob have the same length")
        if len(factors) != len(results) or {len(own) for own in factors} != {len(sources)}:
            raise ValueError("expected a factor for each result and source")
        read = [self._ffi.from_buffer("unsigned char[]", each) for each in sources]
        written = [self._ffi.from_buffer("unsigned char[]", each, require_writable=True) for each in results]
        self._library.ec_encode_data(length, len(read), len(written), self._tables(factors), read, written)

    def _make_tables(self, factors: Factors) -> object:
        matrix = bytes(factor for own in factors for factor in own)
        tables = self._ffi.new("unsigned char[]", _TABLE_BYTES * len(matrix))
        self._library.ec_init_tables(len(factors[0]), len(factors), matrix, tables)
        return tables


@cache
def fastest() -> Multiply:
    """ISA-L if it is installed and computes correctly, or else the reference."""
    reasons = []
    for name in _candidates():
        try:
            multiply = Isal(name).multiply
            if agrees(multiply):
                return multiply
            reasons.append(f"{name} gives wrong results")
        except (ImportError, OSError, AttributeError) as error:  # the last: it lacks a function
            reasons.append(str(error))
    log.warning("erasure coding is slow here, because ISA-L cannot be used", why="; ".join(reasons))
    return reference.multiply


def _candidates() -> Iterator[str]:
    package = find_spec("pyeclib")
    if package is not None and package.origin is not None:
        yield from map(str, sorted(Path(package.origin).parent.with_name("pyeclib.libs").glob("libisal*")))
    yield from _SYSTEM_NAMES


def agrees(multiply: Multiply) -> bool:
    """True if it gives the bytes of the reference. ISA-L has other code for each count of results up to six."""
    data = tuple(range(limits.data_shards_count))
    sources = [blake3(bytes([number])).digest(length=_SAMPLE_BYTES) for number in data]
    for count in range(1, len(data)):
        factors = reference.factors_of(data, tuple(range(len(data), len(data) + count)))
        ours, theirs = ([bytearray(_SAMPLE_BYTES) for _ in factors] for _ in range(2))
        reference.multiply(factors, sources, [memoryview(each) for each in ours])
        multiply(factors, sources, [memoryview(each) for each in theirs])
        if ours != theirs:
            return False
    return True
