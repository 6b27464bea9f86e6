"""Which requests are for IAM and STS."""

from tests.iam.conftest import Caller


async def test_what_is_no_form_at_the_root_is_for_s3(iam: Caller) -> None:
    answer = await iam.post(b"", {"Host": "localhost:9000", "Content-Length": "0"})
    assert answer.code == "MethodNotAllowed"
