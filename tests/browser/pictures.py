"""Takes the pictures of the console for README and docs: `make pictures`.

A fresh cluster gets some objects and two minutes of traffic, so that pages have something to show.
"""

import math
import tempfile
import time
from pathlib import Path

from tests.browser.driving import Person, start_chromium
from tests.browser.tour import fill
from tests.free_ports import free_port_run
from tests.system.conftest import DevCluster, start_dev

PLACE = Path(__file__).parent.parent.parent / "docs" / "images"
PAGES = {"overview": "", "objects": "objects?bucket=photos&prefix=2026/", "settings": "bucket-protection?name=backups"}
TRAFFIC_SECONDS = 120.0


def main() -> None:
    PLACE.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as folder:
        cluster = start_dev(Path(folder) / "data", free_port_run(), MYS3D_STATE=folder)
        try:
            fill(cluster)
            send_traffic(cluster)
            take(cluster, Path(folder) / "profile")
        finally:
            cluster.stop()


def send_traffic(cluster: DevCluster) -> None:
    s3, end, number = cluster.client(), time.monotonic() + TRAFFIC_SECONDS, 0
    while (now := time.monotonic()) < end:
        number += 1
        s3.put_object(Bucket="website", Key=f"pages/{number % 500}", Body=bytes(200_000 if number % 9 else 1_000_000))
        s3.get_object(Bucket="photos", Key="2026/Itinerary.pdf")["Body"].read()
        time.sleep(0.03 * (1 + math.sin(now / 8)))


def take(cluster: DevCluster, profile: Path) -> None:
    driver = start_chromium(profile)
    try:
        person = Person(driver, cluster)
        person.sign_in()
        driver.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        for name, page in PAGES.items():
            for theme in ("light", "dark"):
                person.look(theme=theme, height=800 if name == "overview" else 720)
                person.open(page)
                time.sleep(1)  # charts fetch their data
                driver.save_screenshot(str(PLACE / f"console-{name}-{theme}.png"))
    finally:
        driver.quit()


if __name__ == "__main__":
    main()
