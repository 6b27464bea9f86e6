"""Limits of policies and of access decisions.        Floor: ground."""

from typing import Final

from mys3d.limits.units import KIB

policies_kept: Final = 256  # read policies of buckets, about 20 KiB each at most
policies_per_holder_max: Final = 20  # of a user or group; groups of a user. IAM User Guide, "IAM and STS quotas"
holder_bytes_max: Final = 32 * KIB  # tags, description and trust policy of a user, group or role
policy_versions_max: Final = 5  # of a policy with a name: one that counts, and earlier ones. IAM User Guide
policy_words_bytes_max: Final = 8 * KIB  # of its tags and description
policies_max: Final = 1_500  # with names of their own, and groups: shown in one answer. IAM User Guide
policy_bytes_max: Final = 20 * KIB  # of a bucket. S3 User Guide, "Bucket policies"
policy_text_bytes_max: Final = 60 * KIB  # of the same with its line breaks and indentation, which S3 does not count
