"""Configurations as people paste them."""

import json
from typing import Any

from mys3d.console.buckets.documents import LIFECYCLE
from tests.console.buckets.test_bucket_documents import save
from tests.console.buckets.test_bucket_lifecycle import rules_of

RULE = {"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "a//b,]"}, "Expiration": {"Days": 7}}
PLAIN = json.dumps({"Rules": [RULE]}, indent=2)
XML = (
    "<LifecycleConfiguration><Rule><ID>tmp</ID><Status>Enabled</Status><Filter><Prefix>a//b,]</Prefix></Filter>"
    "<Expiration><Days>7</Days></Expiration></Rule><ExpiryUpdatedAt>2025-01-01</ExpiryUpdatedAt></LifecycleConfiguration>"
)
ACCEPTED = (
    "\ufeff" + PLAIN.replace("\n", "\r\n"),
    f"```json\n{PLAIN}\n```",
    f"aws s3api put-bucket-lifecycle-configuration --bucket photos --lifecycle-configuration '{PLAIN}'",
    PLAIN.replace('"Days": 7', '"days": "7", // a week'),
    PLAIN.replace("  ", "\xa0\xa0").replace('"', "”"),
    json.dumps({"status": "success", "target": "local/photos", "config": {"Rules": [RULE]}}),
    json.dumps([RULE]),
    f'```xml\n<?xml version="1.0"?>\n{XML}\n```',
)
REFUSED = (
    (PLAIN.replace('"Filter"', '"Filtre"'), "Filtre is not supported in Rule"),
    (PLAIN.replace('"Prefix"', '"Prefix": "", "Prefix"'), "Prefix appears more than once"),
    (PLAIN.replace('"Status": "Enabled",', ""), "Rule needs the field Status"),
    (PLAIN.replace("7", "7.5"), "Days must be a whole number"),
    (PLAIN.replace('"tmp",', '"tmp"'), "near line 5"),
    (PLAIN + PLAIN, "not valid JSON"),
    ("[" * 5000, "not valid JSON"),
    (PLAIN.replace("7", "0"), "must be between 1 and"),
    (XML.replace("</Days>", "\n</Day>"), "near line 2"),
)


async def test_each_way_to_write_a_rule_means_the_same(root: Any, visitor: Any) -> None:
    for text in ACCEPTED:
        answer = await save(root, visitor, "set-lifecycle", LIFECYCLE, text=text, confirmed="yes")
        assert answer.status == 303, (text, answer.text)
        assert await rules_of(visitor) == [RULE]


async def test_a_mistake_is_named_next_to_the_field(root: Any, visitor: Any) -> None:
    for text, why in REFUSED:
        answer = await save(root, visitor, "set-lifecycle", LIFECYCLE, text=text, confirmed="yes")
        assert (answer.field, why in answer.text) == ("text", True), answer.text
