"""Name the fields of forms where a node's sentence names flags of the command line.        Floor: web.

Called by: backups, imports, restores.
"""

import re
from typing import Final

from mys3d.web.console.frame import Visit
from mys3d.web.console.words import retold

_FLAG: Final = re.compile(r"(`[^`]*`)|(?<!\S)(--[a-z]+(?:-[a-z]+)*)")  # a command in backticks keeps its flags


def with_labels(visit: Visit, sentence: str) -> str:
    """Return a sentence of a node for the reader of a page, with a capital letter and a full stop."""
    text = replace_flags(visit, retold(visit.language, sentence))
    is_whole = not sentence or sentence[0].isupper() or text.endswith((".", "?"))
    return text[:1].upper() + text[1:] + ("" if is_whole else ".")


def replace_flags(visit: Visit, text: str) -> str:
    """Only replace the flags. For long lists, where looking for a translation of each line costs too much."""
    if "--" not in text:
        return text
    labels = {
        "--acls": visit.t("Restore ACLs too"),
        "--allow-root-disk": visit.t("Allow the root file system"),
        "--bucket": visit.t("Buckets"),
        "--ca-file": visit.t("CA certificates"),
        "--no-users": visit.t("Leave out users and policies"),
    }

    def label(match: re.Match[str]) -> str:
        return visit.t("“{label}”", label=labels[match[2]]) if match[2] in labels else match[0]

    return _FLAG.sub(label, text)
