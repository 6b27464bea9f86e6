"""What gateways serve is on the node's record."""

from tests.harness.waiting import eventually
from tests.node.gateways.running import Running, rest_of


def test_changes_and_refusals_are_in_the_audit_log(plain: Running) -> None:
    bucket = plain.bucket()
    plain.s3.put_object(Bucket=bucket, Key="k")
    with plain.connect() as connection:
        connection.sendall(f"GET /{bucket}/k HTTP/1.0\r\n\r\n".encode())
        assert b"AccessDenied" in rest_of(connection)
    eventually(lambda: "'why'" in str(plain.admin("audit", bucket=bucket, refused=True)), 30, "the refusal has reasons")
    assert "PutObject" in str(plain.admin("audit", bucket=bucket, user="root"))


def test_requests_are_traced_and_counted_and_ordinary_ones_need_no_lookup(plain: Running) -> None:
    bucket, counted = plain.bucket(), 'mys3d_s3_requests_total{operation="HeadObject",status="206"}'
    plain.admin("requests", show="all")
    lookups = []
    for total in (5, 10):
        for number in range(total - 5, total):
            plain.s3.put_object(Bucket=bucket, Key=f"traced-{number}", Body=b"ab")
            plain.s3.head_object(Bucket=bucket, Key=f"traced-{number}", Range="bytes=1-")
        eventually(lambda total=total: plain.metric(counted) == total, 30, "each request is counted once")
        lookups.append(plain.metric("mys3d_gateway_lookups_total"))
    assert lookups[0] == lookups[1]
    assert plain.metric("mys3d_gateway_requests_total") >= 20
    assert "traced-9" in str(plain.admin("requests", show="all"))
