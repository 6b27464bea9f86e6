"""XML documents as records."""

from typing import Annotated

import msgspec
import pytest

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.s3 import schema, xml
from mys3d.s3.schema import Attribute, Element


class Entry(msgspec.Struct, frozen=True):
    key: Annotated[str, Element("Key")]
    size: Annotated[int | None, Element("Size")] = None


class Order(msgspec.Struct, frozen=True):
    entries: Annotated[tuple[Entry, ...], Element("Entry")]
    quiet: Annotated[bool, Element("Quiet")] = False
    note: Annotated[Entry | None, Element("Note")] = None


def read(inside: str) -> Order:
    return schema.read(Order, "Order", f"<Order>{inside}</Order>".encode())


def refusal(document: bytes) -> str:
    with pytest.raises(S3Error) as refused:
        schema.read(Entry, "Entry", document)
    return refused.value.code


def test_elements_become_fields() -> None:
    document = (
        "<Entry><Key>a</Key><Size> 5 </Size></Entry><Quiet>TRUE</Quiet><Entry><Key/></Entry><Note><Key>n</Key></Note>"
    )
    assert read(document) == Order((Entry("a", 5), Entry("")), True, Entry("n"))


class Whose(msgspec.Struct, frozen=True):
    kind: Annotated[str, Attribute("xsi:type")]
    id: Annotated[str | None, Element("ID")] = None


def test_a_record_is_written_as_it_is_read() -> None:
    for record in (Order((Entry("a", 5), Entry("")), True, Entry("n")), Order((Entry("&"),)), Whose("Group", "g")):
        name = type(record).__name__
        assert schema.read(type(record), name, xml.write(name, schema.tree_of(record))) == record


def test_what_a_record_says_by_default_is_not_written() -> None:
    assert schema.tree_of(Order((Entry("a"),))) == {"Entry": [{"Key": "a"}]}


def test_white_space_between_elements_is_ignored() -> None:
    assert read("\n  <Entry>\n\t<Key> a </Key>\r\n</Entry>\n") == Order((Entry(" a "),))


def test_an_attribute_of_a_leaf_is_ignored() -> None:
    assert read('<Entry><Key xml:lang="en">a</Key></Entry>') == Order((Entry("a"),))


@pytest.mark.parametrize(
    "document",
    [
        "",
        "text",
        "<Entry/>",
        "<Entry>a</Entry>",
        "<Entry><Key>a</Key>text</Entry>",
        "<Entry><Key>a</Key><Key>b</Key></Entry>",
        "<Entry><Key>a</Key><Other/></Entry>",
        "<Entry><Key><Deep/></Key></Entry>",
        "<Entry><Key>a</Key><Size>-1</Size></Entry>",
        "<Entry><Key>a</Key><Size>1e3</Size></Entry>",
        "<Entry><Key>a</Key><Size>99999999999999999999</Size></Entry>",
        "<Entry><Key>a</Key></Entry><Quiet>maybe</Quiet>",
        "<Entry><Key>a</Key></Entry><Quiet/>",
        "<Entry><Key>a</Key></Entry><Unknown>1</Unknown>",
        "<Note><Key>a</Key></Note>",
    ],
)
def test_what_the_record_does_not_expect_is_malformed(document: str) -> None:
    with pytest.raises(S3Error) as refused:
        read(document)
    assert refused.value.code == "MalformedXML"


def test_an_element_occurs_as_often_as_its_record_allows() -> None:
    class Pair(msgspec.Struct, frozen=True):
        keys: Annotated[tuple[str, ...], Element("Key", 2)] = ()

    assert schema.read(Pair, "Pair", b"<Pair><Key>a</Key><Key>b</Key></Pair>") == Pair(("a", "b"))
    with pytest.raises(S3Error):
        schema.read(Pair, "Pair", b"<Pair><Key/><Key/><Key/></Pair>")


S3 = 'xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'


@pytest.mark.parametrize(
    "document",
    [
        f"<Entry {S3}><Key>a</Key></Entry>",
        f'<?xml version="1.0" encoding="UTF-8"?>\n<Entry {S3}><Key>a</Key></Entry>\n',
        f"<e:Entry {S3.replace('=', ':e=', 1)}><e:Key>a</e:Key></e:Entry>",
        f'<Entry {S3}><Key xmlns="">a</Key></Entry>',
        '<Entry xmlns:xsd="http://www.w3.org/2001/XMLSchema"><Key>a</Key></Entry>',
        "\ufeff<Entry><Key>a</Key></Entry>",
        "<Entry><!-- said --><Key><![CDATA[a]]></Key></Entry>",
    ],
)
def test_a_document_reads_the_same_with_and_without_the_namespace(document: str) -> None:
    assert schema.read(Entry, "Entry", document.encode()) == Entry("a")


def test_an_attribute_is_read_by_its_namespace() -> None:
    class Typed(msgspec.Struct, frozen=True):
        type: Annotated[str, Attribute("xsi:type")]

    xsi = "http://www.w3.org/2001/XMLSchema-instance"
    assert schema.read(Typed, "T", f'<T xmlns:i="{xsi}" i:type="Group" type="b"/>'.encode()) == Typed("Group")
    with pytest.raises(S3Error):
        schema.read(Typed, "T", b'<T type="Group"/>')


@pytest.mark.parametrize("space", ["http://example.org/", "http://s3.amazonaws.com/doc/2006-03-01"])
def test_the_namespace_of_an_element_is_ignored(space: str) -> None:
    assert schema.read(Entry, "Entry", f'<Entry xmlns="{space}"><Key>a</Key></Entry>'.encode()) == Entry("a")


@pytest.mark.parametrize(
    ("declared", "actual"),
    [
        *[("UTF-16", actual) for actual in ("utf-16", "utf-16-le", "utf-16-be", "utf-8", "utf-8-sig")],
        ("ISO-8859-1", "latin-1"),
        ("ISO-8859-1", "utf-8"),
        ("windows-1252", "cp1252"),
    ],
)
def test_a_document_may_have_another_encoding(declared: str, actual: str) -> None:
    document = f'<?xml version="1.0" encoding="{declared}"?><Entry><Key>é</Key></Entry>'.encode(actual)
    assert schema.read(Entry, "Entry", document) == Entry("é")


def test_white_space_may_precede_the_declaration() -> None:
    assert schema.read(Entry, "Entry", b'\n <?xml version="1.0"?><Entry><Key>a</Key></Entry>') == Entry("a")


def test_a_root_may_have_the_name_of_its_shape() -> None:
    document = b"<BucketLifecycleConfiguration><Key>a</Key></BucketLifecycleConfiguration>"
    assert schema.read(Entry, "LifecycleConfiguration", document) == schema.read(Entry, None, document) == Entry("a")
    assert refusal(document) == "MalformedXML"


BOMB = (
    b'<!DOCTYPE l [<!ENTITY a "ha"><!ENTITY b "&a;&a;&a;&a;&a;&a;&a;&a;"><!ENTITY c "&b;&b;&b;&b;&b;&b;">]>'
    b"<Entry><Key>&c;</Key></Entry>"
)


@pytest.mark.parametrize(
    "document",
    [
        b"",
        b"<Entry>",
        b"<Entry><Key>a</Key></Other>",
        b"<Other><Key>a</Key></Other>",
        b"text",
        b"\xff\xfe<\x00E\x00",
        b"<Entry><Key>\xff</Key></Entry>",
        b"<Entry><Key>\x01</Key></Entry>",
        b"<Entry><Key>&#1;</Key></Entry>",
        b"<Entry><Key>&undefined;</Key></Entry>",
        b"<Entry><Key>a</Key></Entry><Entry><Key>a</Key></Entry>",
        b"<!DOCTYPE Entry><Entry><Key>a</Key></Entry>",
        b'<!DOCTYPE Entry SYSTEM "file:///etc/passwd"><Entry><Key>a</Key></Entry>',
        b'<!DOCTYPE d [<!ENTITY x SYSTEM "file:///etc/passwd">]><Entry><Key>&x;</Key></Entry>',
        b'<!DOCTYPE d [<!ENTITY % p SYSTEM "http://127.0.0.1/">%p;]><Entry><Key>a</Key></Entry>',
        BOMB,
        BOMB.decode().encode("utf-16"),
        BOMB.decode().encode("utf-16-le"),
        BOMB.decode().encode("utf-16-be"),
        "<Entry><Key>a</Key></Entry>".encode("utf-32"),
        "<Entry><Key>a</Key></Entry>".encode("utf-16-le").decode().encode("utf-16"),
        b'<?xml version="1.0" encoding="UTF-7"?>+ADwAIQ-DOCTYPE d>',
        b'<Entry a="1" a="1"><Key>a</Key></Entry>',
    ],
)
def test_a_document_with_a_doctype_or_an_unknown_encoding_is_refused(document: bytes) -> None:
    assert refusal(document) == "MalformedXML"


def test_a_text_may_be_longer_than_a_slice_and_a_tag_may_not() -> None:
    text = "a\u00e9\U0001f600&amp;" * (limits.xml_text_chars_max // 4)
    assert len(text.encode()) > limits.xml_slice_bytes
    found = schema.read(Entry, "Entry", f"<Entry><Key>{text}</Key></Entry>".encode())
    assert found.key == text.replace("&amp;", "&")
    assert refusal(f"<Entry><Key>{text}a</Key></Entry>".encode()) == "MalformedXML"
    spaces = b" " * 2 * limits.xml_slice_bytes
    assert refusal(b"<Entry" + spaces + b"><Key>a</Key></Entry>") == "MalformedXML"
    assert refusal(b"<Entry><!--" + spaces + b"--><Key>a</Key></Entry>") == "MalformedXML"


@pytest.mark.parametrize(
    ("mark", "count_max"),
    [('<Key a{}=""/>', limits.xml_attributes_max), ('<Key xmlns:a{}="u"/>', limits.xml_namespaces_max)],
)
def test_attributes_and_namespaces_are_limited(mark: str, count_max: int) -> None:
    class Many(msgspec.Struct, frozen=True):
        keys: Annotated[tuple[str, ...], Element("Key")]

    elements = [mark.format(number) for number in range(count_max + 1)]
    assert len(schema.read(Many, "Many", f"<Many>{''.join(elements[1:])}</Many>".encode()).keys) == count_max
    with pytest.raises(S3Error):
        schema.read(Many, "Many", f"<Many>{''.join(elements)}</Many>".encode())


def test_the_length_of_a_namespace_is_limited() -> None:
    fits = "u" * limits.xml_namespace_chars_max
    assert schema.read(Entry, "Entry", f'<Entry xmlns:a="{fits}"><Key>a</Key></Entry>'.encode()) == Entry("a")
    assert refusal(f'<Entry xmlns:a="{fits}u"><Key>a</Key></Entry>'.encode()) == "MalformedXML"


def test_a_record_lists_its_elements() -> None:
    assert schema.elements(Order) == {"Entry": Entry, "Quiet": bool, "Note": Entry}
