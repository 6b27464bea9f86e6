"""Links to objects on the S3 port."""

from mys3d.console.objects.links import download, shown_as
from mys3d.console.objects.named import Named


def test_a_file_is_saved_under_its_own_name() -> None:
    said = download(Named("pictures", 'a/b "c"; é.txt'))["response-content-disposition"]
    assert said == "attachment; filename*=UTF-8''b%20%22c%22%3B%20%C3%A9.txt"


def test_what_is_shown_has_the_type_that_the_page_expects() -> None:
    assert shown_as("application/pdf")["response-content-type"] == "application/pdf"
