"""How clients name encryption keys.        Floor: s3 (pure). Called by: operations, inventory.

Law: an id is stored with each object and returned in a header, so it is short and has no control characters.
"""

import re
from typing import Final

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message

_KEY_ID: Final = re.compile(r"[\w:/.-]+", re.ASCII)


def checked_key_id(field: str, text: str) -> str:
    """Return the name, alias or ARN of a key. Raises S3Error InvalidArgument."""
    if len(text) > limits.encryption_text_chars_max or not _KEY_ID.fullmatch(text):
        why = Message("s3_settings.key-id", most=limits.encryption_text_chars_max)
        raise S3Error("InvalidArgument", why, ArgumentName=field, ArgumentValue=text)
    return text
