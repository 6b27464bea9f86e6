"""Every page opens, fits a phone, and can be used with a screen reader in both themes."""

from pathlib import Path

import pytest
from selenium.webdriver import Chrome

from tests.browser.driving import Person
from tests.browser.tour import fill, walk
from tests.free_ports import free_port_run
from tests.system.conftest import start_dev

OVERFLOW = "return document.documentElement.scrollWidth - document.documentElement.clientWidth"


@pytest.mark.slow
def test_no_page_keeps_anyone_out(driver: Chrome, tmp_path: Path) -> None:
    cluster = start_dev(tmp_path / "data", free_port_run(), nodes=1)
    person = Person(driver, cluster)
    try:
        fill(cluster)
        person.sign_in()
        person.complaints()
        pages = []
        for address in walk(person, "", "bucket?name=backups", "objects?bucket=photos", "nodes?open=add"):
            pages.append(address)
            for width, theme in ((1360, "light"), (390, "dark")):
                person.look(width, theme)
                person.check_accessibility()
                assert driver.execute_script(OVERFLOW) <= 0, (address, width)
            assert "This did not work" not in driver.title, address
            assert person.complaints() == [], address
        assert len(pages) > 35
    finally:
        person.look()
        cluster.stop()
