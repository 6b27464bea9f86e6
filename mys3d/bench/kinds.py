"""The kinds of load, and their names.        Floor: bench. Called by: run, cli.

Law: uploads go round a few keys, so that a run of any length leaves little behind, and no two have equal bodies. In the
mix no request can meet an object that another one is deleting, so that every error is the server's. A row of multipart
counts whole uploads, from the first byte of the first request to the last of the last answer. One slice of small_files
is a whole life of a tree, which has as many files as the store writes in half of a slice, going by the tree before.
A name is the same in a report and as `python -m bench.NAME`; a command has - for _.
Source of the mix: MinIO's warp, `mixed`: the defaults of --get-distrib, --put-distrib, --delete-distrib and
--stat-distrib.
"""

import itertools
import random
import re
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from mys3d.bench.body import Bodies, BodyMode, Envelope
from mys3d.bench.caller import PAGE_KEYS_COUNT, Caller
from mys3d.bench.connection import Answer, Connection, Request
from mys3d.bench.sign import Form
from mys3d.bench.target import Target
from mys3d.bench.workload import PREFIX, SALT, Load, Phase, Workload, spread, upload_keys

PUT_KEYS_COUNT: Final = 512  # for each endpoint
CHECK_EVERY: Final = 100  # 1 % of downloaded bodies are compared byte for byte
_DELETED_MIN: Final = 200
_DELETED_MAX: Final = 50_000
_UPLOAD_KEYS_COUNT: Final = 4  # for each connection: uploads go round them
_UPLOAD_ID: Final = re.compile(rb"<UploadId>([^<]*)</UploadId>")
MIX_SHARES: Final = {"get": 45, "put": 15, "delete": 10, "head": 30}
_TAKE_TRIES: Final = 8  # to find an object that no one is reading
_POOL_MARGIN: Final = 32  # objects beyond one for each connection below which nothing is deleted
FILE_SIZES: Final = tuple(512 << step for step in range(8))
FILES_PER_DIRECTORY: Final = 20
_FIRST_FILES_COUNT: Final = 100
_FILES_MIN: Final = 40
_KIB: Final = 1 << 10
_MIB: Final = 1 << 20


class Put:
    """Uploads."""

    def __init__(self, target: Target, load: Load) -> None:
        self._target, self._load = target, load
        self._bodies = Bodies(load.size)
        self._envelope = Envelope(self._bodies, load.body)

    def prepare(self) -> None:
        """Nothing is needed."""

    def phases(self, concurrency: int) -> Iterator[Phase]:
        yield Phase("put", spread(self._target, concurrency, self._requests))

    def _requests(self, endpoint: str) -> Iterator[Request]:
        caller = Caller(self._target, endpoint)
        number = self._target.endpoints.index(endpoint)
        keys = [f"{PREFIX}put/{number}/{at}-{self._load.size}" for at in range(PUT_KEYS_COUNT)]
        if self._load.body is BodyMode.SIGNED:
            forms = [caller.put_form(key, self._envelope) for key in keys]
            return map(self._signed, itertools.cycle(forms))
        payload = self._envelope.payload([])
        heads = [caller.put_head(key, self._envelope, payload) for key in keys]
        return map(self._request, itertools.cycle(heads))

    def _request(self, head: bytes) -> Request:
        pieces = self._envelope.wrapped(head, self._bodies.fresh())
        return Request(pieces, "put", sent_bytes=self._envelope.length)

    def _signed(self, form: Form) -> Request:
        body = self._bodies.fresh()
        pieces = self._envelope.wrapped(form.head(self._envelope.payload(body)), body)
        return Request(pieces, "put", sent_bytes=self._envelope.length)


class Get:
    """Downloads of a few objects in turn, 1 % of them compared."""

    def __init__(self, target: Target, load: Load) -> None:
        self._target, self._load = target, load
        self._bodies = Bodies(load.size, SALT)
        self._keys = _read_keys(load)

    def prepare(self) -> None:
        upload_keys(self._target, self._keys, self._load.size)

    def phases(self, concurrency: int) -> Iterator[Phase]:
        yield Phase("get", spread(self._target, concurrency, self._requests))

    def _requests(self, endpoint: str) -> Iterator[Request]:
        caller = Caller(self._target, endpoint)
        plain = [caller.get(key, self._load.size) for key in self._keys]
        return self._checked(caller, itertools.cycle(enumerate(plain)))

    def _checked(self, caller: Caller, plain: Iterator[tuple[int, Request]]) -> Iterator[Request]:
        for count, (number, request) in enumerate(plain):
            if count % CHECK_EVERY:
                yield request
            else:
                yield caller.get(self._keys[number], self._load.size, self._is_body(number))

    def _is_body(self, number: int) -> Callable[[bytes], bool]:
        return lambda body: body == self._bodies.bytes_of(number)  # made only now: large bodies need much room


class Head:
    """HEAD of a few objects in turn."""

    def __init__(self, target: Target, load: Load) -> None:
        self._target, self._load = target, load
        self._keys = _read_keys(load)

    def prepare(self) -> None:
        upload_keys(self._target, self._keys, self._load.size)

    def phases(self, concurrency: int) -> Iterator[Phase]:
        yield Phase("head", spread(self._target, concurrency, self._requests))

    def _requests(self, endpoint: str) -> Iterator[Request]:
        caller = Caller(self._target, endpoint)
        return itertools.cycle([caller.head(key) for key in self._keys])


class Delete:
    """Deletes of objects that were put in place just before, by the pace of the slice before."""

    def __init__(self, target: Target, load: Load) -> None:
        self._target, self._load = target, load
        self._count = load.objects_count

    def prepare(self) -> None:
        """Each phase has objects of its own."""

    def phases(self, concurrency: int) -> Iterator[Phase]:
        keys = [f"{PREFIX}delete/{number}-{self._load.size}" for number in range(self._count)]
        upload_keys(self._target, keys, self._load.size)
        left = iter(keys)
        started = time.perf_counter()
        yield Phase("delete", spread(self._target, concurrency, lambda endpoint: self._requests(endpoint, left)))
        seconds = time.perf_counter() - started
        done = self._count - sum(1 for _ in left)
        self._count = min(_DELETED_MAX, max(_DELETED_MIN, int(done / seconds * self._load.slice_seconds)))

    def _requests(self, endpoint: str, left: Iterator[str]) -> Iterator[Request]:
        caller = Caller(self._target, endpoint)
        return map(caller.delete, left)


class Listing:
    """Full pages of a thousand keys, 1 % of them counted."""

    def __init__(self, target: Target, load: Load) -> None:
        self._target = target
        self._prefix = f"{PREFIX}list/"

    def prepare(self) -> None:
        upload_keys(self._target, [f"{self._prefix}{number:06d}-8" for number in range(PAGE_KEYS_COUNT)], 8)

    def phases(self, concurrency: int) -> Iterator[Phase]:
        yield Phase("list", spread(self._target, concurrency, self._requests))

    def _requests(self, endpoint: str) -> Iterator[Request]:
        caller = Caller(self._target, endpoint)
        plain = caller.page(self._prefix)
        return itertools.cycle([caller.page(self._prefix, check=_is_full), *[plain] * (CHECK_EVERY - 1)])


def _read_keys(load: Load) -> list[str]:
    """The objects that downloads and HEAD go round."""
    return [f"{PREFIX}get/{number}-{load.size}" for number in range(load.objects_count)]


def _is_full(body: bytes) -> bool:
    return body.count(b"<Key>") == PAGE_KEYS_COUNT


class Multipart:
    """Whole uploads, one at a time on each connection."""

    def __init__(self, target: Target, load: Load) -> None:
        self._target = target
        lengths = [min(load.part_bytes, load.size - at) for at in range(0, load.size, load.part_bytes)]
        bodies = {length: Bodies(length) for length in set(lengths)}
        envelopes = {length: Envelope(bodies[length], load.body) for length in bodies}
        self._parts = [(bodies[length], envelopes[length]) for length in lengths]

    def prepare(self) -> None:
        """Nothing is needed."""

    def phases(self, concurrency: int) -> Iterator[Phase]:
        endpoints = self._target.endpoints
        chosen = [endpoints[number % len(endpoints)] for number in range(concurrency)]
        tls = self._target.tls
        connections = [Connection((host,), self._requests(host, number), tls) for number, host in enumerate(chosen)]
        yield Phase("multipart", connections, counted="multipart")

    def _requests(self, endpoint: str, number: int) -> Iterator[Request]:
        caller = Caller(self._target, endpoint)
        while True:
            for turn in range(_UPLOAD_KEYS_COUNT):
                yield from self._upload(caller, f"{PREFIX}multipart/{number}/{turn}-1")

    def _upload(self, caller: Caller, key: str) -> Iterator[Request]:
        """The requests of one upload, each made when the answer before it has come; a failed one ends it."""
        began = time.perf_counter()
        answers: list[Answer] = []
        yield caller.create_upload(key, answers.append)
        upload_id = upload_id_of(answers.pop())
        if upload_id is None:
            return
        etags: list[str] = []
        for number, (bodies, envelope) in enumerate(self._parts, 1):
            yield caller.part(key, upload_id, number, envelope, bodies.fresh(), answers.append)
            part = answers.pop()
            if part.status != 200:
                return
            etags.append(part.header(b"etag"))  # without one the completion will be refused
        yield caller.complete(key, upload_id, etags, began)


def upload_id_of(answer: Answer) -> str | None:
    found = _UPLOAD_ID.search(answer.body)
    return found.group(1).decode() if found and answer.status == 200 else None


class Pool:
    """The objects that exist, and which of them are being read."""

    def __init__(self, numbers: range, seed: int) -> None:
        self._numbers = list(numbers)
        self._next = numbers.stop
        self._readers: Counter[int] = Counter()
        self._random = random.Random(seed)

    def __len__(self) -> int:
        return len(self._numbers)

    def lend(self) -> int:
        """Choose an object to read; `give_back` must follow."""
        number = self._random.choice(self._numbers)
        self._readers[number] += 1
        return number

    def give_back(self, number: int) -> None:
        self._readers[number] -= 1
        if not self._readers[number]:
            del self._readers[number]

    def take(self) -> int | None:
        """Choose an object to delete, one that no one is reading. None: none was found."""
        for _ in range(_TAKE_TRIES):
            at = self._random.randrange(len(self._numbers))
            number = self._numbers[at]
            if number not in self._readers:
                self._numbers[at] = self._numbers[-1]
                self._numbers.pop()
                return number
        return None

    def new(self) -> int:
        self._next += 1
        return self._next - 1

    def add(self, number: int) -> None:
        self._numbers.append(number)

    def deck(self) -> list[str]:
        """A hundred words in the right proportions, shuffled."""
        words = [word for word, share in MIX_SHARES.items() for _ in range(share)]
        self._random.shuffle(words)
        return words


class Mixed:
    """A mix over objects that come and go."""

    def __init__(self, target: Target, load: Load, seed: int = 1) -> None:
        self._target, self._load = target, load
        self._bodies = Bodies(load.size, SALT)
        self._envelope = Envelope(self._bodies, load.body)
        self._pool = Pool(range(load.objects_count), seed)
        self._gets_count = 0

    def prepare(self) -> None:
        keys = [self._key(number) for number in range(self._load.objects_count)]
        upload_keys(self._target, keys, self._load.size)

    def phases(self, concurrency: int) -> Iterator[Phase]:
        floor = concurrency + _POOL_MARGIN
        yield Phase("mixed", spread(self._target, concurrency, lambda endpoint: self._requests(endpoint, floor)))

    def _key(self, number: int) -> str:
        return f"{PREFIX}mixed/{number}-{self._load.size}"

    def _requests(self, endpoint: str, floor: int) -> Iterator[Request]:
        caller = Caller(self._target, endpoint)
        while True:
            for word in self._pool.deck():
                yield self._request(caller, word, floor)

    def _request(self, caller: Caller, word: str, floor: int) -> Request:
        if word == "put":
            return self._put(caller)
        if word == "delete":
            number = self._pool.take() if len(self._pool) > floor else None
            return self._put(caller) if number is None else caller.delete(self._key(number))
        number = self._pool.lend()
        request = self._get(caller, number) if word == "get" else caller.head(self._key(number))
        request.ended = lambda _: self._pool.give_back(number)
        return request

    def _get(self, caller: Caller, number: int) -> Request:
        self._gets_count += 1
        check = None if self._gets_count % CHECK_EVERY else (lambda body: bool(body == self._bodies.bytes_of(number)))
        return caller.get(self._key(number), self._load.size, check)

    def _put(self, caller: Caller) -> Request:
        number = self._pool.new()
        request = caller.put(self._key(number), self._envelope, self._bodies.numbered(number))

        def ended(answer: Answer) -> None:
            if 200 <= answer.status < 300:
                self._pool.add(number)

        request.ended = ended
        return request


class SmallFiles:
    """One tree, again and again."""

    def __init__(self, target: Target, load: Load) -> None:
        self._target = target
        self._bodies = {size: Bodies(size) for size in FILE_SIZES}
        self._envelopes = {size: Envelope(bodies, load.body) for size, bodies in self._bodies.items()}
        self._files_max = load.objects_count
        self._files_count = min(_FIRST_FILES_COUNT, self._files_max)
        self._write_seconds = load.slice_seconds / 2
        self._first = 0  # number of the first body of this life: no two lives have bodies in common

    def prepare(self) -> None:
        """Nothing is needed: a slice begins with an empty tree."""

    def phases(self, concurrency: int) -> Iterator[Phase]:
        count = self._files_count
        files, directories = range(count), range(0, count, FILES_PER_DIRECTORY)
        started = time.perf_counter()
        yield self._phase("write", concurrency, self._put, files)
        seconds = time.perf_counter() - started
        yield self._phase("walk", concurrency, self._list, directories)
        yield self._phase("read", concurrency, self._get, files)
        yield self._phase("remove", concurrency, self._delete, files)
        self._first += count
        self._files_count = min(self._files_max, max(_FILES_MIN, int(count / seconds * self._write_seconds)))

    def _phase(
        self, name: str, concurrency: int, make: Callable[[Caller, int], Request], items: Sequence[int]
    ) -> Phase:
        connections = spread(self._target, concurrency, self._each(make, items))
        return Phase(f"small_files.{name}", connections, is_timed=False)

    def _each(self, make: Callable[[Caller, int], Request], items: Sequence[int]) -> Callable[[str], Iterator[Request]]:
        """The source of each endpoint: together they come to every item once."""
        left = iter(items)
        return lambda endpoint: map(make, itertools.repeat(Caller(self._target, endpoint)), left)

    def _key(self, number: int) -> str:
        return f"{self._directory(number)}{number:06d}-{_size_of(number)}"

    def _directory(self, number: int) -> str:
        directory = number // FILES_PER_DIRECTORY
        return f"{PREFIX}small/{directory % 10}/{directory}/"

    def _put(self, caller: Caller, number: int) -> Request:
        size = _size_of(number)
        return caller.put(self._key(number), self._envelopes[size], self._bodies[size].numbered(self._first + number))

    def _get(self, caller: Caller, number: int) -> Request:
        size, check = _size_of(number), None
        if number % CHECK_EVERY == 0:
            check = self._bodies[size].bytes_of(self._first + number).__eq__
        return caller.get(self._key(number), size, check)

    def _delete(self, caller: Caller, number: int) -> Request:
        return caller.delete(self._key(number))

    def _list(self, caller: Caller, number: int) -> Request:
        """The page of the directory that begins with this file."""
        expected = min(FILES_PER_DIRECTORY, self._files_count - number)
        return caller.page(self._directory(number), "", expected, lambda body: body.count(b"<Key>") == expected)


def _size_of(number: int) -> int:
    return FILE_SIZES[number % len(FILE_SIZES)]


@dataclass(frozen=True, slots=True)
class Kind:
    """One kind of load."""

    make: Callable[[Target, Load], Workload]
    about: str
    sizes: tuple[int, ...] = (4 * _KIB,)  # unless others are given; (0,): it has none to choose
    can_be_paced: bool = True  # False: its requests wait for each other


KINDS: Final = {
    "put": Kind(Put, "upload objects", (4 * _KIB, 64 * _KIB, _MIB)),
    "get": Kind(Get, "download objects", (4 * _KIB, 64 * _KIB, _MIB)),
    "head": Kind(Head, "look at objects"),
    "list": Kind(Listing, "list full pages of 1,000 keys", (0,)),
    "delete": Kind(Delete, "delete objects", can_be_paced=False),
    "mixed": Kind(Mixed, "45 % GET, 15 % PUT, 10 % DELETE, 30 % HEAD, as warp does", (64 * _KIB,)),
    "multipart": Kind(Multipart, "upload objects in parts", (16 * _MIB,), can_be_paced=False),
    "small_files": Kind(SmallFiles, "write, walk, read and remove a tree of small files", (0,), can_be_paced=False),
}
