"""The forms for CORS rules."""

import json
from typing import Any

from mys3d.console.buckets.bucket_documents import read
from mys3d.console.buckets.documents import CORS
from mys3d.console.buckets.pasted import as_json
from tests.console.buckets.test_bucket_documents import save, text_of


async def test_rules_are_pasted_edited_and_deleted(root: Any, visitor: Any) -> None:
    rule = {"ID": "app", "AllowedOrigins": ["https://a.test"], "AllowedMethods": ["GET"], "MaxAgeSeconds": 60}
    assert (await save(root, visitor, "set-cors", CORS, text=json.dumps([rule]))).status == 303
    stored = await read(visitor, "pictures", CORS)
    assert json.loads(as_json(CORS, stored.text)) == {"CORSRules": [rule]}
    assert 'value="https://a.test"' in (await root.get(f"cors-rule?name=pictures&seen={stored.mark}&position=0")).html
    assert (await save(root, visitor, "cors-rule", CORS, origins="a.test", methods="GET")).field == "origins"
    assert (await save(root, visitor, "cors-rule", CORS, origins="*")).field == "methods"
    await save(root, visitor, "cors-rule", CORS, position="0", origins="https://b.test/", methods=["GET", "PUT"])
    assert "https://b.test GET, PUT" in (await root.get("bucket-access?name=pictures")).text
    assert "<ID>app</ID>" in await text_of(visitor, CORS)
    assert (await save(root, visitor, "cors-rule", CORS, position="7", delete="on")).status == 409
    await save(root, visitor, "cors-rule", CORS, position="0", delete="on", confirmed="yes")
    assert await text_of(visitor, CORS) == ""
