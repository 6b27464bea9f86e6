import pytest

from mys3d.config.minio_access import variable_refusals
from tests.config.conftest import config_of


def refused(**environ: str) -> list[str]:
    return [str(each) for each in variable_refusals(config_of(environ=environ).minio_restrictions)]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("MINIO_POLICY_PLUGIN_URL", "http://127.0.0.1:1/decide"),
        ("MINIO_POLICY_OPA_URL", "http://127.0.0.1:1/decide"),
        ("MINIO_IAM_OPA_URL", "http://127.0.0.1:1/decide"),
        ("MINIO_IDENTITY_LDAP_SERVER_ADDR", "127.0.0.1:1"),
        ("MINIO_ETCD_ENDPOINTS", "http://127.0.0.1:1"),
        ("MINIO_STS_DURATION", "167h59m"),
        ("MINIO_STS_DURATION", "soon"),
        ("MINIO_BROWSER_SESSION_DURATION", "30m"),
    ],
)
def test_a_variable_that_cannot_be_followed_is_refused(name: str, value: str) -> None:
    (refusal,) = refused(**{name: value})
    assert refusal.startswith(name)
    assert refusal.endswith("remove the variable")


def test_variables_that_are_followed_or_only_grant_are_not_refused() -> None:
    environ = {
        "MINIO_API_ROOT_ACCESS": "off",
        "MINIO_BROWSER": "off",
        "MINIO_STS_DURATION": "168h",
        "MINIO_BROWSER_SESSION_DURATION": "24h",
        "MINIO_IDENTITY_OPENID_CONFIG_URL": "http://127.0.0.1:1",
        "MINIO_IDENTITY_PLUGIN_URL": "http://127.0.0.1:1",
        "MINIO_IDENTITY_LDAP_SERVER_ADDR": "127.0.0.1:1",
        "MINIO_IDENTITY_LDAP_ENABLE": "off",
    }
    assert refused(**environ) == []
