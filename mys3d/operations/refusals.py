"""Operations that are not built, and why. `s3/request_fields` has the same for the fields of requests."""

from collections.abc import Mapping
from typing import Final

_TABLES: Final = "it keeps tables of metadata in S3 Tables, a service of its own; an inventory lists objects here"
_ANNOTATIONS: Final = "objects have tags and metadata, and no annotations"
_DEFAULT_CLASS: Final = "a bucket has no default storage class; each request names its own"
# Operations that are not built and will not be soon, and why. docs/reference/s3-compatibility.md shows them.
UNBUILT: Final[Mapping[str, str]] = {
    "CreateBucketMetadataConfiguration": _TABLES,
    "CreateBucketMetadataTableConfiguration": _TABLES,
    "DeleteBucketMetadataConfiguration": _TABLES,
    "DeleteBucketMetadataTableConfiguration": _TABLES,
    "GetBucketMetadataTableConfiguration": _TABLES,
    "UpdateBucketMetadataAnnotationTableConfiguration": _TABLES,
    "UpdateBucketMetadataInventoryTableConfiguration": _TABLES,
    "UpdateBucketMetadataJournalTableConfiguration": _TABLES,
    "PutObjectAnnotation": _ANNOTATIONS,
    "GetObjectAnnotation": _ANNOTATIONS,
    "ListObjectAnnotations": _ANNOTATIONS,
    "DeleteObjectAnnotation": _ANNOTATIONS,
    "GetBucketDefaultStorageClass": _DEFAULT_CLASS,
    "PutBucketDefaultStorageClass": _DEFAULT_CLASS,
    "GetPart": "a part can be read once its upload is complete, by GetObject with `partNumber`",
    "CreateSession": "only directory buckets have sessions, and there are none",
    "RestoreObject": "no object is archived, so each can be read at once",
    "SelectObjectContent": "Amazon closed it to new customers; DuckDB and Polars read CSV, JSON and Parquet in buckets",
}
