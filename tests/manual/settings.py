"""docs/reference/settings.md and the comments of cluster.example.toml, from the table of settings.

The comment above a setting in mys3d/config/settings.py is its meaning. Cluster settings have theirs in `About`.
"""

import inspect
import json
import re
import textwrap
import tomllib
from collections.abc import Iterator
from functools import cache
from typing import Final

import click

from mys3d.cli.configuration import node_options
from mys3d.config import settings
from mys3d.config.cluster_settings import CLUSTER_SETTINGS, CONFIGURED_SETTINGS
from mys3d.config.remembered import REMEMBERED
from mys3d.config.settings import OTHER_VARIABLES, SETTINGS, TABLES, Setting
from tests.manual.markdown import ROOT, WIDTH, code, comment_above, meaning, page, paragraph, prose, table

EXAMPLE: Final = ROOT / "cluster.example.toml"

_INTRODUCTION: Final = """\
This page describes every setting of [a node](#settings) and of [the whole cluster](#settings-of-the-whole-cluster). All
of them are optional. `mys3d config check` validates a configuration, and reports all of its mistakes at once.

## Settings

A node takes each setting from the first of these sources that has it:

1. the command-line flag, for the settings that have one;
2. the `MYS3D_` environment variable, then the older variable that is listed after it;
3. the corresponding [variable of MinIO](minio.md#what-carries-over);
4. `cluster.toml`: the file that `--config` or `MYS3D_CONFIG` gives, or else `./cluster.toml` if it exists
   ([an example with every key](../../cluster.example.toml));
5. the value of the previous start, for the settings that the node remembers;
6. the default.

Variables are also read from `.env` in the working directory; the real environment overrides that file. An empty
variable counts as unset, and a list is separated by commas. In sizes, `2TB` is decimal and `500GiB` is binary.

An unknown key, table or `MYS3D_` variable is an error, which gives its location and the most similar valid name.
Placeholders such as `your-S3-accesskey`, `changeme` or `<your key>` are refused. In Kubernetes, a service called
`mys3d` puts `MYS3D_PORT=tcp://...` into pods; such values are ignored, with a note in the log."""

_CLUSTER: Final = """\
These settings are stored in the cluster and apply to all nodes. Changing one needs no restart:

```sh
mys3d settings                      # show them
mys3d settings write_quorum=all     # change one
```

The `[cluster]` table of `cluster.toml` and the variables set them at the first start of a cluster only. A node that is
later configured differently logs this and uses the value of the cluster. There are two exceptions: every start applies
a configured `default_kms_key`, and `auto_encryption = "on"`. Four more settings have no key or variable:
[those that nodes inherit](minio.md#what-nodes-inherit), and [`minio_kms_fingerprint`](minio-access.md#encryption)."""

# The heading and the introduction of each table of cluster.toml.
_TABLES: Final = {
    "node": ("Node", "The directories of the node, and its place in the cluster."),
    "s3": ("S3 API", "The port that clients use."),
    "admin": ("Admin port", "The port of the console, the admin API and the metrics."),
    "openid": ("OpenID Connect", "Single sign-on to the console. See docs/access/sts.md."),
    "kubernetes": ("Kubernetes", "Pods assume roles with their service account tokens. See docs/access/sts.md."),
    "kms": ("Key server (KMS)", "Vault's transit engine, the same on every node. See docs/use/encryption.md."),
    "peers": ("Connections between nodes", "The port that the other nodes use."),
    "cluster": ("", "Read at the first start of a cluster. Later, use `mys3d settings NAME=VALUE`."),
    "registry": ("Registry", "The replicated metadata store."),
    "log": ("Logging", "The log of the node."),
}
_VARIABLES: Final = {
    "MYS3D_CONFIG": "The path of the configuration file.",
    "MYS3D_TOKEN": "The join token, for `mys3d join` and `mys3d server`.",
    "MYS3D_TOKEN_FILE": "A file that contains the join token.",
    "MYS3D_PROFILE": "The [profile](../operate/command-line.md#from-another-machine) of commands without `--data`.",
    "MYS3D_TEMPORARY": "The same as `--temporary`: the node keeps no data when it stops.",
    "MYS3D_DEFAULT_DATA": "The data directory if none is configured. The container image sets it to `/data`.",
    "MYS3D_ACCOUNT": "The user ID that a node started as root switches to, if root owns its directory; 0 stays root. "
    "The container image sets it.",
}
_EXAMPLE_HEAD: Final = """\
# Copy this file to cluster.toml in the directory where you start mys3d, or use `mys3d start --config FILE`.
# Every key is optional. Flags and environment variables override the file. Validate it with `mys3d config check`.
# `make docs` writes the comments, from the same source as docs/reference/settings.md.
"""
_FLAGS: Final = {each.opts[0] for each in node_options(click.Command("node")).params}


def text() -> str:
    blocks = [_INTRODUCTION]
    for name in (each for each in TABLES if each != "cluster"):
        title, about = _TABLES[name]
        blocks += [f"### {title}", paragraph(prose(about)), _table(name)]
    blocks += ["## Settings of the whole cluster", _CLUSTER, _table("cluster"), "## Other environment variables"]
    blocks.append(table(["variable", "meaning"], ([code(name), _VARIABLES[name]] for name in OTHER_VARIABLES)))
    source = "mys3d/config/settings.py, mys3d/config/cluster_settings.py and tests/manual/settings.py"
    return page("Settings reference", source, *blocks)


def example() -> str:
    """The example file, with the values that it has and the current meanings."""
    known = re.sub(r"^#(?=[a-z0-9_]+ = )", "", EXAMPLE.read_text(), flags=re.MULTILINE)
    values = tomllib.loads(known)
    parts = [_EXAMPLE_HEAD]
    for name in TABLES:
        parts.append(f"\n{_comment(_TABLES[name][1])}\n[{name}]\n")
        for each in _of_table(name):
            key = each.path.partition(".")[2]
            if key not in values.get(name, ()):
                raise ValueError(f"{each.path}: expected a line `#{key} = VALUE` in {EXAMPLE.name}, found none")
            comment = f"{_comment(_meaning(each))}\n# Default: {each.default}"
            parts.append(f"{comment}\n#{key} = {json.dumps(values[name][key])}\n\n")
    return "".join(parts).rstrip() + "\n"


def _of_table(name: str) -> list[Setting]:
    return [each for each in SETTINGS if each.path.startswith(f"{name}.")]


def _comment(words: str) -> str:
    return textwrap.fill(words, WIDTH, initial_indent="# ", subsequent_indent="# ", break_on_hyphens=False)


def _table(name: str) -> str:
    return table(["key, variable and flag", "default", "meaning"], map(_row, _of_table(name)))


def _row(setting: Setting) -> list[str]:
    key = setting.name if setting.name in CONFIGURED_SETTINGS else setting.path
    names = [key, setting.variable, setting.ancestor, setting.flag if setting.flag in _FLAGS else ""]
    default = prose(setting.default) if " " in setting.default or setting.default == "none" else code(setting.default)
    words = " ".join([meaning(setting.path, _meaning(setting)), *_remarks(setting)])
    return ["<br>".join(code(name) for name in names if name), default, words]


def _remarks(setting: Setting) -> Iterator[str]:
    if setting.expected not in ("a path", "true or false") and setting.read is not settings.values.read_text:
        yield f"Values: {prose(setting.expected)}{'' if setting.expected.endswith('-') else '.'}"
    if setting.name in REMEMBERED:
        yield "The node remembers it."


def _meaning(setting: Setting) -> str:
    if setting.name in CONFIGURED_SETTINGS:
        words = CLUSTER_SETTINGS[setting.name].about.meaning
        return f"{words[:1].upper()}{words[1:]}."
    return _comments()[setting.name]


@cache
def _comments() -> dict[str, str]:
    source = inspect.getsource(settings)
    found = re.finditer(r'^    Setting\(\s*"(\w+)"', source, re.MULTILINE)
    return {each[1]: comment_above(source.splitlines(), source.count("\n", 0, each.start())) for each in found}
