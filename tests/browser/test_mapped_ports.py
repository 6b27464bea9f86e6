"""The console behind a port mapping."""

import hashlib
import random
from pathlib import Path

import pytest
import segno

from tests.browser.driving import Person
from tests.browser.mapping import map_ports

PAGE = b"<script>document.title = 'it ran'</script>"
FETCH = """fetch(arguments[0]).then(async (answer) => arguments[1]([answer.url, await answer.text()]))"""


@pytest.mark.slow
@pytest.mark.parametrize("with_s3", [True, False])
def test_files_go_up_and_down_and_no_page_runs(person: Person, tmp_path: Path, with_s3: bool) -> None:
    s3, bucket = person.cluster.client(), f"mapped-{with_s3}".lower()
    s3.create_bucket(Bucket=bucket)
    person.origin = map_ports(person.s3_port, with_s3=with_s3)
    person.sign_in()
    host, _, port = person.origin.rpartition(":")
    person.sees(f"{host}:{int(port) - 1}" if with_s3 else "s3.endpoint")

    segno.make("a picture").save(str(tmp_path / "code.png"))
    (tmp_path / "page.html").write_bytes(PAGE)
    (tmp_path / "large é.bin").write_bytes(random.Random(1).randbytes(17 << 20))
    files = sorted(tmp_path.iterdir())
    person.open(f"objects?bucket={bucket}")
    person.driver.find_element("id", "uploads-files").send_keys("\n".join(map(str, files)))
    person.sees("All files are uploaded: 3")
    for file in files:
        stored = s3.get_object(Bucket=bucket, Key=file.name)["Body"].read()
        assert hashlib.md5(stored).digest() == hashlib.md5(file.read_bytes()).digest()

    person.open(f"object?bucket={bucket}&key=code.png")
    person.until(lambda: person.find("img.preview").get_property("naturalWidth"), "the picture is shown")
    address, text = person.driver.execute_async_script(FETCH, f"download?bucket={bucket}&key=page.html")
    assert (address.startswith(f"{person.origin}/transfer?"), text) == (True, PAGE.decode())
    person.driver.execute_cdp_cmd(
        "Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path / "in")}
    )
    person.driver.get(address)
    person.until((tmp_path / "in" / "page.html").exists, "the page is saved instead of shown")
    assert person.driver.title != "it ran"
