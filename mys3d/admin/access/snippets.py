"""What to paste into clients, so that they use one bucket.

Invariant: a snippet works as it stands, and names the endpoint where the client reads it: nothing is sent to Amazon
because a setting was overlooked. Each keeps to the reference of its program; tests run them.
"""

import json
from collections.abc import Callable
from shlex import quote
from typing import Final, NamedTuple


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


def snippets_of(access: Access) -> list[Snippet]:
    """One for each program, in the order in which people look for them."""
    return [Snippet(program, language, write(access)) for program, (language, write) in _WRITERS.items()]


def _variables(access: Access) -> str:
    return (
        f"export AWS_ACCESS_KEY_ID={quote(access.access_key)}\n"
        f"export AWS_SECRET_ACCESS_KEY={quote(access.secret_key)}\n"
        f"export AWS_DEFAULT_REGION={quote(access.region)}\n"
    )


def _aws(access: Access) -> str:
    """The option, because aws cli reads AWS_ENDPOINT_URL from versions 1.29 and 2.13 on only."""
    aws, place = f"aws --endpoint-url {quote(access.endpoint)}", f"s3://{access.bucket}/"
    return f"{_variables(access)}echo hello > hello.txt\n{aws} s3 cp hello.txt {place}\n{aws} s3 ls {place}\n"


def _boto3(access: Access) -> str:
    return f"""\
import boto3

s3 = boto3.client(
    "s3",
    endpoint_url={json.dumps(access.endpoint)},
    region_name={json.dumps(access.region)},
    aws_access_key_id={json.dumps(access.access_key)},
    aws_secret_access_key={json.dumps(access.secret_key)},
)
s3.put_object(Bucket={json.dumps(access.bucket)}, Key="hello.txt", Body=b"hello")
print(s3.get_object(Bucket={json.dumps(access.bucket)}, Key="hello.txt")["Body"].read())
"""


def _rclone(access: Access) -> str:
    """`no_check_bucket`: it would create the bucket, which the key may not."""
    return f"""\
rclone config create {access.bucket} s3 provider=Other no_check_bucket=true \\
  endpoint={quote(access.endpoint)} region={quote(access.region)} \\
  access_key_id={quote(access.access_key)} secret_access_key={quote(access.secret_key)}
echo hello | rclone rcat {access.bucket}:{access.bucket}/hello.txt
rclone ls {access.bucket}:{access.bucket}
"""


def _restic(access: Access) -> str:
    return f"""\
{_variables(access)}export RESTIC_REPOSITORY={quote(f"s3:{access.endpoint}/{access.bucket}")}
restic init      # asks for a new password: without it no one can read the backups
restic backup .
restic snapshots
"""


def _terraform(access: Access) -> str:
    """Its state in the bucket, locked by an object beside it: from Terraform 1.10 on."""
    return f"""\
{_variables(access)}cat > backend.tf <<'END'
terraform {{
  backend "s3" {{
    bucket         = {json.dumps(access.bucket)}
    key            = "terraform.tfstate"
    region         = {json.dumps(access.region)}
    endpoints      = {{ s3 = {json.dumps(access.endpoint)} }}
    use_path_style = true
    use_lockfile   = true

    skip_credentials_validation = true
    skip_metadata_api_check     = true
    skip_region_validation      = true
    skip_requesting_account_id  = true
  }}
}}
END
terraform init
"""


def _mc(access: Access) -> str:
    words = map(quote, (access.endpoint, access.access_key, access.secret_key))
    name = access.bucket.replace(".", "-")  # an alias has no dots
    return f"""\
mc alias set {name} {" ".join(words)}
echo hello | mc pipe {name}/{access.bucket}/hello.txt
mc ls {name}/{access.bucket}
"""


_WRITERS: Final[dict[str, tuple[str, Callable[[Access], str]]]] = {
    "aws": ("shell", _aws),
    "rclone": ("shell", _rclone),
    "boto3": ("python", _boto3),
    "restic": ("shell", _restic),
    "terraform": ("shell", _terraform),
    "mc": ("shell", _mc),
}
PROGRAMS: Final = tuple(_WRITERS)
