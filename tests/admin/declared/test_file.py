"""Files as people save them, and what they name."""

from pathlib import Path

import pytest
import yaml

from mys3d import limits
from mys3d.admin.declared.file import read_declared
from mys3d.admin.declared.state import Bucket, Key
from mys3d.model.names import BucketName

TEXT = '[buckets.photos]\npublic = "read"\n\n[users.app]\nsecret_file = "app.secret"\n'


def written(folder: Path, data: bytes | str) -> Path:
    path = folder / "declared.toml"
    path.write_bytes(data if isinstance(data, bytes) else data.encode())
    return path


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_marks_encodings_and_line_ends_change_nothing(tmp_path: Path, encoding: str, end: str) -> None:
    (tmp_path / "app.secret").write_bytes("a-secret\r\n".encode(encoding))
    found = read_declared(written(tmp_path, TEXT.replace("\n", end).encode(encoding)), {})
    assert found.problems == ()
    assert found.state.things[0] == Bucket(BucketName("photos"), "read")
    assert found.state.things[2] == Key("app", "app", ("users", "app"), "a-secret")


def test_json_says_the_same(tmp_path: Path) -> None:
    found = read_declared(written(tmp_path, '{"buckets": {"photos": {"public": "read"}, "A": {}}}'), {})
    assert found.state.things == [Bucket(BucketName("photos"), "read")]
    (problem,) = found.problems
    assert str(problem) == f"{tmp_path}/declared.toml: buckets.A: a bucket name has 3 to 63 characters, found 1"


def test_every_fault_has_its_line(tmp_path: Path) -> None:
    text = '[buckets]\nA = {}\n\n[policies]\nkeep = "none.json"\n[users.ann]\nsecret = "short"\npolicies = 1\n'
    problems = read_declared(written(tmp_path, text), {}).problems
    places = sorted(problem.where.removeprefix(f"{tmp_path}/declared.toml:") for problem in problems)
    assert places == ["2:1", "5:1", "6:8", "8:1"]
    assert "short" not in "".join(map(str, problems))


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"[buckets", "this is not TOML"),
        (b'{"buckets": }', "this is not JSON"),
        (b'a = "\xff"', "cannot be read as text: line 1 is not UTF-8; save it as UTF-8"),
        (b"#" * (limits.declared_bytes_max + 1), "cannot be read: expected at most 122880 bytes"),
    ],
)
def test_a_file_that_cannot_be_read_says_why(tmp_path: Path, data: bytes, message: str) -> None:
    (problem,) = read_declared(written(tmp_path, data), {}).problems
    assert message in str(problem)


def test_of_many_faults_the_first_ones_are_shown(tmp_path: Path) -> None:
    text = "".join(f"[buckets.b{number:03}]\npublic = 1\n" for number in range(100))
    *shown, last = read_declared(written(tmp_path, text), {}).problems
    assert len(shown) == limits.declared_faults_max
    assert last.message == f"and {100 - len(shown)} more faults"


def test_an_empty_file_declares_nothing_and_a_missing_one_is_a_fault(tmp_path: Path) -> None:
    assert read_declared(written(tmp_path, b""), {}).problems == ()
    assert "No such file" in str(read_declared(tmp_path / "none", {}).problems[0])


def test_policies_and_secrets_come_from_where_the_file_says(tmp_path: Path) -> None:
    (tmp_path / "keep.json").write_text('{"Statement": [{"Effect": "Deny", "Action": "s3:*", "Resource": "*"}]}')
    (tmp_path / "open.json").write_text(
        '{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::abc/*"}}'
    )
    text = '[buckets]\nabc = { policy = "open.json" }\n[policies]\nkeep = "keep.json"\n[users]\n'
    text += 'a = { secret_env = "A" }\nb = { secret_env = "B" }\nc = { secret_file = "c" }\n'
    found = read_declared(written(tmp_path, text), {"A": "a-secret"})
    assert found.problems == ()
    keys = [each for each in found.state.things if isinstance(each, Key)]
    assert [(each.secret, str(each.lack or "")) for each in keys] == [
        ("a-secret", ""),
        ("", "B is not set"),
        ("", "c cannot be read"),
    ]


def test_the_compose_file_of_the_page_declares_a_bucket_and_its_user(tmp_path: Path) -> None:
    page = Path(__file__).resolve().parents[3] / "docs" / "deploy" / "apply.md"
    compose = yaml.safe_load(page.read_text().partition("```yaml\n")[2].partition("```")[0])
    found = read_declared(written(tmp_path, compose["configs"]["declared"]["content"]), {"APP_SECRET": "a-secret"})
    assert found.problems == ()
    assert [each.name for each in found.state.things] == ["uploads", "app", "app"]
    store = compose["services"]["store"]
    assert store["environment"]["MYS3D_APPLY"] == store["configs"][0]["target"]
