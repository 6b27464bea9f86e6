"""What to paste into clients, so that they use one bucket.

Invariant: a snippet works as it stands, and names the endpoint where the client reads it: nothing is sent to Amazon
because a setting was overlooked. It makes only requests that the limit of its key allows. Each keeps to the
reference of its program; tests run them.
"""

import json
from collections.abc import Callable
from shlex import quote
from typing import Final, NamedTuple

from mys3d.model.access import ReadyMade


class Access(NamedTuple):
    """How to reach a bucket."""

    endpoint: str  # such as https://s3.example.org
    region: str
    bucket: str
    access_key: str
    secret_key: str


class Snippet(NamedTuple):
    """Lines for a program."""

    program: str
    language: str  # "shell" or "python"
    text: str


def snippets_of(access: Access, limit: ReadyMade | None = None) -> list[Snippet]:
    """One for each program, in the order in which people look for them. `limit`: that of the key, if it has one."""
    return [Snippet(program, language, write(access, limit)) for program, (language, write) in _WRITERS.items()]


def _examples(limit: ReadyMade | None, upload: str, listing: str) -> str:
    """Return those of the two examples that a key with this limit may run."""
    return ("" if limit is ReadyMade.READ_ONLY else upload) + ("" if limit is ReadyMade.WRITE_ONLY else listing)


def _variables(access: Access) -> str:
    return (
        f"export AWS_ACCESS_KEY_ID={quote(access.access_key)}\n"
        f"export AWS_SECRET_ACCESS_KEY={quote(access.secret_key)}\n"
        f"export AWS_DEFAULT_REGION={quote(access.region)}\n"
    )


def _aws(access: Access, limit: ReadyMade | None) -> str:
    """The option, because aws cli reads AWS_ENDPOINT_URL from versions 1.29 and 2.13 on only."""
    aws, place = f"aws --endpoint-url {quote(access.endpoint)}", f"s3://{access.bucket}/"
    upload = f"echo hello > hello.txt\n{aws} s3 cp hello.txt {place}\n"
    return _variables(access) + _examples(limit, upload, f"{aws} s3 ls {place}\n")


def _boto3(access: Access, limit: ReadyMade | None) -> str:
    bucket = f"Bucket={json.dumps(access.bucket)}"
    upload = f's3.put_object({bucket}, Key="hello.txt", Body=b"hello")\n'
    download = f'print(s3.get_object({bucket}, Key="hello.txt")["Body"].read())\n'
    listing = f'for each in s3.list_objects_v2({bucket}).get("Contents", []):\n    print(each["Key"])\n'
    return f"""\
import boto3

s3 = boto3.client(
    "s3",
    endpoint_url={json.dumps(access.endpoint)},
    region_name={json.dumps(access.region)},
    aws_access_key_id={json.dumps(access.access_key)},
    aws_secret_access_key={json.dumps(access.secret_key)},
)
{_examples(limit, upload, listing if limit is ReadyMade.READ_ONLY else download)}"""


def _rclone(access: Access, limit: ReadyMade | None) -> str:
    """`no_check_bucket`: it would create the bucket, which the key may not. `no_head`: it would read each upload."""
    place = f"{access.bucket}:{access.bucket}"
    options = "no_check_bucket=true no_head=true" if limit is ReadyMade.WRITE_ONLY else "no_check_bucket=true"
    examples = _examples(limit, f"echo hello | rclone rcat {place}/hello.txt\n", f"rclone ls {place}\n")
    return f"""\
rclone config create {access.bucket} s3 provider=Other {options} \\
  endpoint={quote(access.endpoint)} region={quote(access.region)} \\
  access_key_id={quote(access.access_key)} secret_access_key={quote(access.secret_key)}
{examples}"""


def _restic(access: Access, limit: ReadyMade | None) -> str:
    if limit is ReadyMade.WRITE_ONLY:
        return "# restic has to read its repository, which this key may not. It needs a key that reads and writes.\n"
    backup = """\
restic init      # asks for a new password: without it no one can read the backups
restic backup .
"""
    listing = "restic snapshots --no-lock\n" if limit is ReadyMade.READ_ONLY else "restic snapshots\n"
    return f"""\
{_variables(access)}export RESTIC_REPOSITORY={quote(f"s3:{access.endpoint}/{access.bucket}")}
{_examples(limit, backup, listing)}"""


def _terraform(access: Access, limit: ReadyMade | None) -> str:
    """Its state in the bucket, locked by an object beside it: from Terraform 1.10 on."""
    if limit is ReadyMade.WRITE_ONLY:
        return "# Terraform has to read its state, which this key may not. It needs a key that reads and writes.\n"
    return f"""\
{_variables(access)}cat > backend.tf <<'END'
terraform {{
  backend "s3" {{
    bucket         = {json.dumps(access.bucket)}
    key            = "terraform.tfstate"
    region         = {json.dumps(access.region)}
    endpoints      = {{ s3 = {json.dumps(access.endpoint)} }}
    use_path_style = true
    use_lockfile   = {json.dumps(limit is not ReadyMade.READ_ONLY)}

    skip_credentials_validation = true
    skip_metadata_api_check     = true
    skip_region_validation      = true
    skip_requesting_account_id  = true
  }}
}}
END
terraform init
"""


def _mc(access: Access, limit: ReadyMade | None) -> str:
    words = map(quote, (access.endpoint, access.access_key, access.secret_key))
    name = access.bucket.replace(".", "-")  # an alias has no dots
    place = f"{name}/{access.bucket}"
    examples = _examples(limit, f"echo hello | mc pipe {place}/hello.txt\n", f"mc ls {place}\n")
    return f"mc alias set {name} {' '.join(words)}\n{examples}"


_WRITERS: Final[dict[str, tuple[str, Callable[[Access, ReadyMade | None], str]]]] = {
    "aws": ("shell", _aws),
    "rclone": ("shell", _rclone),
    "boto3": ("python", _boto3),
    "restic": ("shell", _restic),
    "terraform": ("shell", _terraform),
    "mc": ("shell", _mc),
}
PROGRAMS: Final = tuple(_WRITERS)
