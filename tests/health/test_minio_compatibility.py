"""What status says of members that treat MinIO's clients differently."""

from dataclasses import replace

import pytest
from msgspec import structs

from mys3d.auth.data_keys import minio_fingerprint
from mys3d.config.cluster_settings import MinioAccess
from mys3d.config.minio_compatibility import Compatibility
from mys3d.health.problems import problems_of
from mys3d.registry.levels import LEVEL
from tests.reports import reports

SERVER, INHERITS, STRICT = Compatibility(True, "", ("*",)), Compatibility(), Compatibility(False)


def problems(first, second, *, level=LEVEL, **settings):
    found = reports(2, n1={"compatibility": first}, n2={"compatibility": second})
    members = tuple(structs.replace(each, level=level) for each in found.members)
    found = replace(found, members=members, settings=structs.replace(found.settings, **settings))
    return [each for each in problems_of(found, 0) if each.kind == "minio-compatible-differs"]


@pytest.mark.parametrize("pair", [(SERVER, SERVER), (STRICT, INHERITS), (SERVER, None)])
def test_members_that_agree_or_are_too_old_to_say_are_no_problem(pair):
    assert problems(*pair) == []


def test_the_suggested_settings_end_the_difference():
    first = Compatibility(True, "home", ("https://a.org",))
    (problem,) = problems(first, INHERITS)
    assert problem.text.endswith(
        "n1 (s3.minio_compatible=true, s3.region=home, s3.cors_origins=https://a.org); n2 (s3.minio_compatible=false)."
    )
    assert problem.commands == ("mys3d settings minio_compatible=on minio_region=home minio_origins=https://a.org",)
    assert problems(first, INHERITS, **problem.remedies[0].fields) == []


@pytest.mark.parametrize(
    ("second", "level"), [(STRICT, LEVEL), (Compatibility(region="home"), LEVEL), (INHERITS, LEVEL - 1)]
)
def test_no_command_is_suggested_that_would_not_help(second, level):
    (problem,) = problems(SERVER, second, level=level)
    assert problem.remedy.startswith("Give all nodes the same values") and not problem.commands


@pytest.mark.parametrize(
    ("second", "access", "count"),
    [(b"1", MinioAccess.ON, 0), (b"2", MinioAccess.ON, 1), (b"", MinioAccess.ON, 1), (b"", MinioAccess.OFF, 0)],
)
def test_members_that_cannot_read_what_the_others_encrypt_are_named(second, access, count):
    n1, n2 = ({"minio_kms_fingerprint": minio_fingerprint(each * 32)} for each in (b"1", second))
    found = reports(2, n1=n1, n2=n2)
    found = replace(found, settings=structs.replace(found.settings, minio_access=access))
    texts = [each.text for each in problems_of(found, 0) if each.kind == "minio-kms-key-differs"]
    assert [text.endswith(": n1; n2.") for text in texts] == [True] * count
