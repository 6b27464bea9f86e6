"""The checks, on both ports, and at the addresses that MinIO has for them."""

from typing import Any

import pytest

from mys3d.web.health import Health, Verdict

GET = b"GET /_mys3d/health/%b HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"


@pytest.mark.parametrize("door", ["s3_port", "admin_port"])
@pytest.mark.parametrize("check", [b"live", b"ready", b"cluster"])
async def test_a_well_node_says_so_on_both_ports(open_house: Any, check: bytes, door: str) -> None:
    house = await open_house()
    answer = await house.talk(GET % check, getattr(house, door))
    assert answer.startswith(b"HTTP/1.1 200 ")
    assert answer.endswith(b'{"status":"ok","reasons":[]}')


async def test_a_failed_check_names_its_reasons_and_no_other_check_fails(open_house: Any) -> None:
    async def well() -> Verdict:
        return Verdict(True)

    async def ill() -> Verdict:
        return Verdict(False, ("no leader is known",))

    house = await open_house(health=Health(live=well, ready=ill, cluster=well, stop=ill, writes=well, drained=ill))
    answer = await house.talk(GET % b"ready")
    assert answer.startswith(b"HTTP/1.1 503 ")
    assert answer.endswith(b'{"status":"unavailable","reasons":["no leader is known"]}')
    assert (await house.talk(GET % b"cluster")).startswith(b"HTTP/1.1 200 ")


MINIO = b"%b /minio/health/%b HTTP/1.1\r\nHost: x\r\n%bConnection: close\r\n\r\n"


def _all(verdict: Verdict) -> Health:
    async def check() -> Verdict:
        return verdict

    return Health(check, check, check, check, check, check)


@pytest.mark.parametrize("method", [b"GET", b"HEAD"])
@pytest.mark.parametrize("check", [b"live", b"ready", b"cluster", b"cluster/read", b"cluster?maintenance=true"])
async def test_the_addresses_of_minio_answer_without_a_signature(open_house: Any, check: bytes, method: bytes) -> None:
    well = await open_house(health=_all(Verdict(True, quorum=2)))
    answer = await well.talk(MINIO % (method, check, b""))
    assert answer.startswith(b"HTTP/1.1 200 ")
    assert b"x-minio-server-status" not in answer
    ill = await open_house(health=_all(Verdict(False, ("no leader is known",))))
    answer = await ill.talk(MINIO % (method, check, b""))
    assert answer.startswith(b"HTTP/1.1 412 " if b"maintenance" in check else b"HTTP/1.1 503 ")
    assert answer.endswith(b'"reasons":["no leader is known"]}' if method == b"GET" else b"\r\n\r\n")


async def test_the_port_of_the_console_answers_at_minios_addresses_too(open_house: Any) -> None:
    for verdict, status in ((Verdict(True), b"200"), (Verdict(False, ("no leader is known",)), b"503")):
        house = await open_house(health=_all(verdict))
        assert (await house.talk(MINIO % (b"GET", b"live", b""), house.admin_port)).startswith(b"HTTP/1.1 " + status)


async def test_a_cluster_that_lacks_copies_is_well_for_minio_while_it_accepts_writes(open_house: Any) -> None:
    async def lacking() -> Verdict:
        return Verdict(False, ("2 copies are being restored",))

    async def accepted() -> Verdict:
        return Verdict(True, quorum=2)

    house = await open_house(health=Health(accepted, accepted, lacking, lacking, accepted, lacking))
    answer = await house.talk(MINIO % (b"GET", b"cluster", b""))
    assert answer.startswith(b"HTTP/1.1 200 ")
    assert b"x-minio-write-quorum: 2\r\n" in answer
    assert (await house.talk(GET % b"cluster")).startswith(b"HTTP/1.1 503 ")


@pytest.mark.parametrize(("method", "path", "headers"), [
    (b"PUT", b"live", b"Content-Length: 0\r\n"),
    (b"GET", b"live", b"Authorization: AWS4-HMAC-SHA256 x\r\n"),
    (b"GET", b"live?X-Amz-Signature=x", b""),
    (b"GET", b"live?AWSAccessKeyId=x&Signature=x", b""),
    (b"GET", b"live/", b""),
    (b"GET", b"other", b""),
    (b"GET", b"", b""),
])  # fmt: skip
async def test_a_bucket_called_minio_keeps_all_other_requests(
    open_house: Any, stand_in: Any, method: bytes, path: bytes, headers: bytes
) -> None:
    house = await open_house(stand_in)
    await house.talk(MINIO % (method, path, headers))
    assert len(stand_in.requests) == 1


async def test_a_key_of_a_bucket_that_the_host_names_is_no_health_check(open_house: Any, stand_in: Any) -> None:
    house = await open_house(stand_in, domains=("example",))
    await house.talk(b"GET /minio/health/live HTTP/1.1\r\nHost: b.example\r\nConnection: close\r\n\r\n")
    assert len(stand_in.requests) == 1
