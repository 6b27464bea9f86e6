"""Into the console and out again."""

import pytest

from tests.browser.driving import Person


def test_a_link_of_the_terminal_signs_in_once(person: Person) -> None:
    person.sees("Overview")
    link = person.cluster.command("console").stdout.strip()
    person.driver.get(link)
    person.until(lambda: "#" not in person.driver.current_url, "the secret is out of the address")
    person.driver.get("about:blank")
    person.driver.get(link)
    person.sees("This link was used")
    assert all("403" in each for each in person.complaints())


@pytest.mark.slow
def test_a_link_signs_in_from_the_tab_that_shows_the_sign_in_page(person: Person) -> None:
    link = person.cluster.command("console").stdout.strip()
    person.driver.delete_all_cookies()
    person.driver.get(link.partition("#")[0])
    person.sees("Sign in to mys3d")
    person.driver.get(link)
    person.sees("Overview")


@pytest.mark.slow
def test_an_access_key_signs_in_and_a_wrong_one_does_not(person: Person) -> None:
    facts = person.cluster.facts
    person.driver.delete_all_cookies()
    person.open()
    person.type("access_key", facts["access_key"])
    person.type("secret_key", "wrong")
    person.find("form[action='sign-in'] button").click()
    person.sees("The name or the password is wrong.")
    person.check_accessibility()
    person.sign_in(facts["access_key"], facts["secret_key"])
    person.sees("Overview")
