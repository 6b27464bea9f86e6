"""The table of actions, compared with Amazon's models."""

import botocore.session
import pytest

from mys3d.iam import exchange
from mys3d.iam.actions import TABLE, Row

assert exchange.FAMILIES
SESSION = botocore.session.get_session()  # it keeps the models that it has read
OF_MINIO = {"WebIdentityAccessToken", "WebIdentityRefreshToken"}  # which its clients send as well


@pytest.mark.parametrize("row", sorted(TABLE.values(), key=lambda row: row.name), ids=lambda row: row.name)
def test_an_action_has_the_parameters_of_amazon(row: Row) -> None:
    model = SESSION.get_service_model(row.service.name)
    shape = model.operation_model(row.name).input_shape
    known = {} if shape is None else shape.members
    fields = {field.encode_name: field for field in __import__("msgspec").structs.fields(row.record)}
    assert set(fields) <= {*known, *OF_MINIO}
    required = set() if shape is None else set(shape.required_members)
    assert {name for name, field in fields.items() if field.required} <= required | {"UserName"}
    assert model.api_version == row.service.version
