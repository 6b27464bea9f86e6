"""The row of the webhook for problems. tests/admin/monitoring/test_alerts.py has its storage and its requests."""

from msgspec.structs import replace

from mys3d.duties.monitoring.alert_webhook import format_in
from mys3d.model.webhooks import Format
from tests.registry.test_targets import HOOK


def test_a_format_of_newer_software_is_sent_as_json() -> None:
    assert [format_in(replace(HOOK, options=(("format", each.value),))) for each in Format] == list(Format)
    assert format_in(replace(HOOK, options=(("format", "later"),))) is Format.JSON
