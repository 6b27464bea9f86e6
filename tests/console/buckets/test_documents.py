"""The table of documents."""

import re

from mys3d.console.buckets import documents
from mys3d.console.buckets.documents import Document
from mys3d.s3.table import TABLE

ELSEWHERE = {"PutBucketNotificationConfiguration", "PutBucketReplication"}  # their tabs have forms of their own
WITHOUT_EFFECT = {"PutBucketAccelerateConfiguration"}


def test_the_console_has_every_document_of_a_bucket() -> None:
    rows = [row for row in TABLE.values() if row.method == "PUT" and re.match(r"/{Bucket}\?", row.uri)]
    writing = {row.name for row in rows if "id" not in row.queries}  # of those a bucket may have a hundred
    known = {each.writing.name for each in vars(documents).values() if isinstance(each, Document)}
    assert writing == known | ELSEWHERE | WITHOUT_EFFECT, "a new document needs a card in the settings of a bucket"


def test_an_empty_tree_removes_a_document_only_where_s3_can() -> None:
    assert documents.CORS.text({}) == ""
    assert "<BucketLoggingStatus" in documents.LOGGING.text({})
