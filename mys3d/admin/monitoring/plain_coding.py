"""Words the problems of erasure coding for people, who need not know what a shard is."""

from typing import Final

from mys3d.messages import Message

_PLAIN: Final = {
    "storage_problems.shards-unreadable": "plain_coding.shards-unreadable",
    "storage_problems.shards-unreadable-remedy": "plain_coding.shards-unreadable-remedy",
    "storage_problems.shards-coming": "plain_coding.shards-coming",
    "storage_problems.shards-coming-risk": "plain_coding.shards-coming-risk",
    "storage_problems.shards-coming-remedy": "plain_coding.shards-coming-remedy",
    "storage_problems.shards-blocked": "plain_coding.shards-blocked",
    "storage_problems.shards-rebuilding": "plain_coding.shards-rebuilding",
    "storage_problems.shards-wrong": "plain_coding.shards-wrong",
    "storage_problems.shards-undecodable": "plain_coding.shards-undecodable",
    "storage_problems.shards-away": "plain_coding.shards-away",
    "storage_problems.shards-away-remedy": "plain_coding.shards-away-remedy",
    "storage_problems.shards-away-disk-remedy": "plain_coding.shards-away-disk-remedy",
    "storage_problems.shards-away-no-plan-remedy": "plain_coding.shards-away-no-plan-remedy",
    "storage_problems.shards-away-disk-no-plan-remedy": "plain_coding.shards-away-disk-no-plan-remedy",
    "storage_problems.shards-unchecked": "plain_coding.shards-unchecked",
    "storage_problems.survive-unmet": "plain_coding.survive-unmet",
    "storage_problems.survive-unmet-moving-remedy": "plain_coding.survive-unmet-moving-remedy",
    "storage_problems.shard-moves-blocked": "plain_coding.shard-moves-blocked",
    "storage_problems.conversion-blocked": "plain_coding.conversion-blocked",
    "storage_problems.shard-plan-blocked": "plain_coding.shard-plan-blocked",
    "cluster_problems.zone-shards-risk": "plain_coding.zone-shards-risk",
    "cluster_problems.zone-shards-remedy": "plain_coding.zone-shards-remedy",
    "cluster_problems.node-down-former-risk": "plain_coding.node-down-former-risk",
    "shards.awaits-join": "plain_coding.awaits-join",
    "shards.too-few-working": "plain_coding.too-few-working",
    "shards.too-few": "plain_coding.too-few",
    "shards.disk-too-full": "plain_coding.disk-too-full",
    "shards.disks-too-full": "plain_coding.disks-too-full",
    "shards.lost-meanwhile": "plain_coding.lost-meanwhile",
    "shards.awaits-disks": "plain_coding.awaits-disks",
    "shards.planning": "plain_coding.planning",
    "shards.cannot-rebuild": "plain_coding.cannot-rebuild",
    "shards.no-leader": "plain_coding.no-leader",
    "status.rebalancing": "plain_problems.data-moving",
}


def without_coding_terms(sentence: Message) -> Message:
    """Return a sentence of a problem in plain words, together with the cause that it quotes."""
    values, cause = dict(sentence.values), sentence.values.get("why")
    if isinstance(cause, Message) and cause.id in _PLAIN:
        values["why"] = without_coding_terms(cause)
    elif sentence.id not in _PLAIN:
        return sentence
    return Message(_PLAIN.get(sentence.id, sentence.id), **values)
