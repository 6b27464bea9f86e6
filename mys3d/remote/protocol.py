"""S3's wire protocol by botocore: serializing, parsing and retry rules.        Floor: remote.

botocore takes a tenth of a second to import, so that happens only when a `Protocol` is made.
Law: nothing here waits. An answer is not trusted: a document that does not fit the operation raises Unavailable.
Source: S3 API, "Error responses"; CompleteMultipartUpload, which may report an error with status 200.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any, Final, NamedTuple
from urllib.parse import parse_qsl, unquote_plus

from mys3d.errors import Unavailable
from mys3d.messages import Message, verbatim
from mys3d.ports import HttpAnswer
from mys3d.remote.errors import Refused, printable
from mys3d.runtime.software import import_library

_MODULES: Final = ("awsrequest", "loaders", "model", "parsers", "retries.standard", "serialize", "utils")
_ROOT: Final = re.compile(rb"\s*(?:<\?xml[^>]*>\s*)?<([\w:!]+)")
_REGION: Final = re.compile(r"[\w.-]{1,64}", re.ASCII)
_PARSE_ERRORS: Final = (ValueError, TypeError, LookupError, AttributeError, RecursionError)
_URL_ENCODED: Final = frozenset({"Key", "Prefix", "Delimiter", "StartAfter", "KeyMarker", "NextKeyMarker"})
# Beside botocore's rules, of which older releases lack 429: the request was damaged or cut off on its way.
_TRANSIENT_STATUSES: Final = (408, 429)
_TRANSIENT_CODES: Final = ("BadDigest", "InvalidDigest", "IncompleteBody", "XAmzContentSHA256Mismatch")


class Serialized(NamedTuple):
    """A request, apart from the bucket and the key."""

    method: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes


class Protocol:
    """botocore's model of S3. Creating it reads a file and takes about 50 ms."""

    def __init__(self) -> None:
        """Raises Unavailable."""
        for name in _MODULES:
            import_library(f"botocore.{name}")
        from botocore.loaders import Loader
        from botocore.model import ServiceModel
        from botocore.parsers import ResponseParserError, RestXMLParser
        from botocore.retries.standard import ThrottledRetryableChecker, TransientRetryableChecker
        from botocore.serialize import create_serializer

        self._parse_errors: Final[tuple[type[Exception], ...]] = (ResponseParserError, *_PARSE_ERRORS)
        loader = Loader([Loader.BUILTIN_DATA_PATH], include_default_search_paths=False)
        self._model: Final = ServiceModel(loader.load_service_model("s3", "service-2"))
        self._serializer: Final = create_serializer("rest-xml")
        self._parser: Final = RestXMLParser(timestamp_parser=_timestamp)
        self._retry_rules: Final = (TransientRetryableChecker(), ThrottledRetryableChecker())

    def serialize(self, operation: str, parameters: Mapping[str, object]) -> Serialized:
        """`parameters`: as boto3 takes them, without Bucket. Raises Unavailable if they are not valid."""
        from botocore.exceptions import ParamValidationError

        try:
            request = self._serializer.serialize_to_request(
                {"Bucket": "bucket", **parameters}, self._model.operation_model(operation)
            )
        except ParamValidationError as error:
            raise Unavailable(verbatim(printable(f"{operation}: {error}"))) from error
        query = dict(parse_qsl(request["url_path"].partition("?")[2], keep_blank_values=True))
        query |= {name: str(value) for name, value in dict(request["query_string"]).items()}
        headers = {name.lower(): str(value) for name, value in request["headers"].items()}
        return Serialized(request["method"], query, headers, request["body"])

    def parse(self, operation: str, answer: HttpAnswer) -> dict[str, Any]:
        """Return a successful answer as boto3 does, but with bytes as Body. Raises Unavailable."""
        model = self._model.operation_model(operation)
        body = b"" if model.has_streaming_output else answer.body.strip()
        if _root(body) == "error":
            raise self._refused(answer)
        try:
            if _root(body) == "html" or b"<!DOCTYPE" in body:
                raise ValueError("it is an error page")
            parsed: dict[str, Any] = self._parser.parse(_response(answer, body), model.output_shape)
            del parsed["ResponseMetadata"]
            _check_and_decode(parsed, is_encoded=parsed.get("EncodingType") == "url")
        except self._parse_errors as error:
            raise Unavailable(Message("remote.invalid-response", operation=operation)) from error
        return parsed | {"Body": answer.body} if model.has_streaming_output else parsed

    def refusal(self, method: str, answer: HttpAnswer) -> Refused | None:
        """Return the error that an answer reports, or None for a success."""
        is_error = not 200 <= answer.status < 300 or (method != "GET" and _root(answer.body) == "error")
        return self._refused(answer) if is_error else None

    def _refused(self, answer: HttpAnswer) -> Refused:
        from botocore.awsrequest import AWSResponse
        from botocore.retries.standard import RetryContext

        error = self._error_document(answer)
        code, message, region = (_text(error.get(name)) for name in ("Code", "Message", "Region"))
        status = 500 if answer.status < 300 else answer.status  # as botocore counts an error inside a 200
        context = RetryContext(1, None, {"Error": {"Code": code}}, AWSResponse("", status, {}, None))
        is_transient = any(rule.is_retryable(context) for rule in self._retry_rules)
        region = answer.headers.get("x-amz-bucket-region", region)
        return Refused(
            answer.status,
            printable(code),
            message,
            region=region if _REGION.fullmatch(region) else "",
            is_transient=is_transient or status in _TRANSIENT_STATUSES or code in _TRANSIENT_CODES,
            answer=answer,
        )

    def _error_document(self, answer: HttpAnswer) -> Mapping[str, object]:
        """Anything but S3's error document, such as the error page of a proxy, counts as an empty one."""
        if _root(answer.body) != "error" or b"<!DOCTYPE" in answer.body:
            return {}
        try:
            parsed = self._parser.parse(_response(answer, answer.body.strip()) | {"status_code": 400}, None)
        except self._parse_errors:
            return {}
        error = parsed.get("Error", {}) | parsed  # an <Error> with a namespace has its fields at the top
        return {} if error.get("Code") == "400" else dict(error)  # botocore's code for a document that is not XML


def _root(body: bytes) -> str:
    match = _ROOT.match(body)
    return "" if match is None else match[1].decode().lower()


def _response(answer: HttpAnswer, body: bytes) -> dict[str, object]:
    from botocore.awsrequest import HeadersDict

    return {"status_code": answer.status, "headers": HeadersDict(answer.headers), "body": body}


def _text(value: object) -> str:
    return value if isinstance(value, str) else ""


def _timestamp(value: str) -> datetime | None:
    """None: it is not a date, as in `Expires: never`."""
    with suppress(ValueError):
        if value.endswith("Z"):
            return datetime.fromisoformat(value)  # botocore's parser would take most of the time of a listing
    from botocore.utils import parse_timestamp

    try:
        parsed: datetime = parse_timestamp(value)
    except (ValueError, RuntimeError, OverflowError):
        return None
    return parsed


def _check_and_decode(parsed: dict[str, Any], *, is_encoded: bool) -> None:
    """Decode the keys of a listing. Raises TypeError for a repeated element, which botocore leaves as XML."""
    for name, value in parsed.items():
        if is_encoded and name in _URL_ENCODED and isinstance(value, str):
            parsed[name] = unquote_plus(value)
        for each in value if isinstance(value, list) else [value]:
            if isinstance(each, dict):
                _check_and_decode(each, is_encoded=is_encoded)
            elif not isinstance(each, str | int | bytes | datetime | None):
                raise TypeError(f"{name} is repeated")
