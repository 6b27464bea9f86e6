"""Where the browser reaches the S3 port."""

from dataclasses import replace
from typing import Any


async def test_s3_is_on_the_host_name_of_the_console_unless_it_has_an_address(stranger: Any) -> None:
    parts = stranger.parts
    assert parts.s3_origin("nas:9001") == "http://nas:9000"
    assert parts.s3_origin("[::1]:9001") == "http://[::1]:9000"
    assert parts.s3_origin("[") == "http://localhost:9000"
    assert replace(parts, endpoint="https://s3.test").s3_origin("nas:9001") == "https://s3.test"
