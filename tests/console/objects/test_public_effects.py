"""Which changes ask because they make something public."""

from typing import Any

from mys3d.console.buckets.bucket_documents import write
from mys3d.console.buckets.documents import POLICY
from tests.console.buckets.test_bucket_documents import save

READ = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::pictures/*"}
DENY = READ | {"Effect": "Deny", "Resource": "arn:aws:s3:::pictures/private/*"}


async def test_only_a_change_that_widens_public_access_asks(root: Any, visitor: Any) -> None:
    for after, words in (
        ([READ | {"Sid": "Named"}, DENY], ""),
        ([READ], "Anyone can download objects in pictures/*."),
        ([READ | {"Action": "s3:*"}, DENY], "Anyone can download, upload or overwrite, delete objects"),
        ([READ, DENY, READ | {"Action": "s3:PutObjectTagging"}], "Anyone is allowed s3:PutObjectTagging"),
    ):
        await write(visitor, "pictures", POLICY, {"Statement": [READ, DENY]})
        answer = await save(root, visitor, "set-bucket-policy", POLICY, text=POLICY.text({"Statement": after}))
        assert (answer.is_question, words in answer.text) == (words != "", True), answer.text
    assert (await root.post("set-public-block", name="pictures", RestrictPublicBuckets="on")).status == 303
    assert "Anyone can download" in (await root.post("set-public-block", name="pictures")).text
