"""Errors as sentences."""

import json
from contextlib import nullcontext
from html import unescape
from pathlib import Path

import pytest
from quart import Response

from mys3d.admin.calls import CALLS
from mys3d.consensus.store_faults import fault_of
from mys3d.console.frame.drawing import say
from mys3d.console.frame.messages import explain
from mys3d.console.frame.visit import PAGES, Page, Visit
from mys3d.errors import Damaged, Reason, Rejected, S3Error, Unavailable, failure_at
from mys3d.messages import Message, wire
from mys3d.messages.adapter import recognize
from mys3d.s3.errors import CATALOGUE, error_of, quota_error
from tests.console.conftest import Reader
from tests.messages.nonsense import nonsense
from tests.operations.conftest import ACCESS_KEY, SECRET


@pytest.mark.parametrize("language", ["en", "fr"])
def test_no_sentence_has_an_error_code_or_a_complaint_about_xml(language: str) -> None:
    for code in CATALOGUE:
        sentence = explain(S3Error(code), language, "")[1]
        assert "XML" not in sentence
        assert code not in sentence
    for reason in Reason:
        sentence = explain(Rejected(reason, "{ann}"), language, "")[1]
        assert sentence.endswith(".") or "mys3d lost" in sentence
        assert "-" not in reason or reason not in sentence


def test_a_specific_message_is_kept() -> None:
    assert explain(S3Error("InvalidArgument", "Days must be above 0."), "en", "") == (400, "Days must be above 0.")
    assert explain(Rejected(Reason.NO_SUCH_USER, "{ann}"), "en", "") == (409, "There is no user {ann}.")
    assert "Object lock protects" in explain(error_of(Reason.LOCKED), "en", "")[1]


@pytest.mark.parametrize("error", [Unavailable("the tape is torn"), Rejected(Reason.STILL_NEEDED, "the tape is torn")])
def test_a_text_without_a_translation_is_marked_as_a_technical_detail(error: Exception) -> None:
    assert explain(error, "en", "")[1] == "the tape is torn"
    french = explain(error, "fr", "")[1]
    assert french.startswith("Le cluster ")
    assert french.endswith(". Détail technique (en anglais) : the tape is torn")


def test_the_french_of_every_reason_and_code_is_independent_of_the_english() -> None:
    def sentences() -> list[str]:
        errors = [*map(S3Error, CATALOGUE), *map(error_of, Reason), *(Rejected(reason, "ann") for reason in Reason)]
        return [explain(error, "fr", "")[1] for error in errors]

    before = sentences()
    with nonsense():
        assert sentences() == before


@pytest.mark.parametrize(
    ("setting", "document", "french"),
    [
        (
            "lifecycle",
            "<LifecycleConfiguration><Rule><Status>Enabled</Status><Prefix/><Expiration><Days>0</Days></Expiration>"
            "</Rule></LifecycleConfiguration>",
            "Dans une règle de cycle de vie, « Days » doit être compris entre 1 et",
        ),
        ("website", "<WebsiteConfiguration/>", "Sans RedirectAllRequestsTo, IndexDocument doit"),
        ("cors", "<CORSConfiguration><Cat/></CORSConfiguration>", "L’élément Cat n’est pas pris en charge"),
    ],
)
async def test_the_record_of_an_s3_error_reaches_the_console(
    stranger: Reader, setting: str, document: str, french: str
) -> None:
    visitor = await stranger.visitor_with(ACCESS_KEY, SECRET)
    await visitor.s3("PUT", "pictures")
    with nonsense():
        with pytest.raises(S3Error) as refused:
            await visitor.s3("PUT", "pictures", query={setting: ""}, body=document.encode())
        assert explain(refused.value, "fr", "")[1].startswith(french)


async def test_a_field_out_of_its_bounds_is_marked_and_explained_in_french(stranger: Reader) -> None:
    async def create(visit: Visit) -> Response:
        with visit.field("name") if "wraps" in visit.given else nullcontext():
            await visit.visitor.ask(CALLS["user-create"].record(name="ann", email=visit.given["email"]))
        return visit.go("users")

    await stranger.sign_in()
    await stranger.post("settings", language="fr")
    with nonsense(), pytest.MonkeyPatch.context() as patch:
        patch.setitem(PAGES, ("POST", "/create-bucket"), Page(create, is_public=False))
        for more in ({}, {"wraps": "yes"}):
            answer = await stranger.post("create-bucket", email="a" * 300, **more)
            assert answer.field == "email"
            assert "Le champ email attend de 0 à 254 caractères." in answer.text


async def test_an_upload_in_the_browser_gets_its_sentences_by_code(stranger: Reader) -> None:
    await stranger.sign_in()
    await stranger.post("settings", language="fr")
    await (await stranger.visitor_with(ACCESS_KEY, SECRET)).s3("PUT", "pictures")
    page = await stranger.get("objects?bucket=pictures")
    sentences = json.loads(unescape(page.html.partition('data-refusals="')[2].partition('"')[0]))
    assert sentences["AccessDenied"] == explain(S3Error("AccessDenied"), "fr", "")[1]
    assert sentences[""].endswith("Détail technique (en anglais) : {detail}")
    error = quota_error(Message("registry.owner-objects-quota", most=3))
    assert error.fields == {"QuotaHolder": "owner", "QuotaLimit": "3", "QuotaUnit": "objects"}


@pytest.mark.parametrize("is_text", [False, True], ids=["a record", "the text of an older node"])
@pytest.mark.parametrize(
    ("error", "french"),
    [
        (fault_of(Exception("IO error: No space left on device"), Path("/m")), "registre dans /m est plein"),
        (Unavailable(Message("peers.timeout", node="0a")), "le nœud 0a n’a pas répondu à temps"),
        (Unavailable(Message("engine.too-few-nodes", count=1, needed=2)), "une écriture nécessite 2 nœuds"),
        (Unavailable(Message("requests.queue-timeout", seconds=30)), "aucune requête ne s’est terminée"),
    ],
)
def test_the_cause_of_an_outage_is_french(error: Unavailable, french: str, is_text: bool) -> None:
    status, sentence = explain(Unavailable(str(error)) if is_text else error, "fr", "")
    assert status == 503
    assert french in sentence
    assert "en anglais" not in sentence


def test_the_failures_of_single_nodes_stay_french_on_their_way_to_another_node() -> None:
    causes = (
        failure_at("0a", Unavailable(Message("peers.unreachable", node="0a"))),
        failure_at("0b", Damaged(b"\xff", "0b", "volume 3 is missing")),
    )
    sent = Message("engine.no-holder", digest="ff", causes=causes)
    received = Unavailable(wire.unpack(wire.pack(sent), str(sent)))
    assert str(received) == (
        "blob ff: no holder answered with it: 0a: node 0a is not reachable; "
        "0b: blob ff on node 0b is damaged: volume 3 is missing"
    )
    assert explain(received, "fr", "")[1] == (
        "blob ff : aucun nœud ne l’a fourni : 0a : le nœud 0a est injoignable ; "
        "0b : le blob ff est endommagé sur le nœud 0b"
    )


def test_the_stored_progress_of_a_backup_has_french_units() -> None:
    stored = "50 %, 120 blobs, 3.5 GB; 2 d left"
    assert say("en", recognize(stored)) == stored
    assert say("fr", recognize(stored)).split() == ["50", "%,", "120", "blobs,", "3,5", "Go", ";", "encore", "2", "j"]


@pytest.mark.parametrize(
    ("stored", "french"),
    [
        (
            "blob ff: no holder answered with it: 0a: node 0a is not reachable; 0b does not hold it",
            "blob ff : aucun nœud ne l’a fourni : 0a : le nœud 0a est injoignable ; 0b ne le détient pas",
        ),
        (
            "blob ff: 1 of 2 durable copies, missing 0b: /d is full: ENOSPC",
            "blob ff : 1 copie écrite durablement sur 2 (0b : /d est plein : ENOSPC)",
        ),
        (
            "blob ff: expected 8 shards, found 5: 0a: node 0a did not answer in time",
            "blob ff : 8 fragments sont nécessaires, 5 ont été trouvés (0a : le nœud 0a n’a pas répondu à temps)",
        ),
    ],
)
def test_the_failures_of_single_nodes_are_french_in_the_stored_error_of_a_job(stored: str, french: str) -> None:
    assert say("en", recognize(stored)) == stored
    assert say("fr", recognize(stored)) == french


@pytest.mark.parametrize(
    ("reported", "french"),
    [
        ("it is missing or empty", "il est absent ou vide"),
        ("[Errno 110] the disk has not answered for 30 s: '/m/journal'", "le disque n’a pas répondu pendant 30 s"),
        ("the journal in /m cannot be written: EIO", "impossible d’écrire le journal dans /m : EIO"),
    ],
)
def test_why_a_mirror_has_failed_is_french(reported: str, french: str) -> None:
    assert say("fr", recognize(reported)) == french


@pytest.mark.parametrize("cause", ["consensus.no-majority", "consensus.no-confirmed-leader"])
def test_a_page_that_needs_a_majority_says_where_the_remedy_is(cause: str) -> None:
    error = Unavailable(Message("refusals.at-node", node="0a", cause=Message(cause)))
    assert explain(error, "en", "")[1].endswith("An administrator finds the remedy in the overview.")
    assert explain(error, "fr", "")[1].endswith("Un administrateur trouvera le remède dans la vue d’ensemble.")
