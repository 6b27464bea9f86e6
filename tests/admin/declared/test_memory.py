"""What a file without the switch has added still counts once the switch is set."""

from mys3d.admin import calls
from mys3d.admin.access import users
from tests.admin.declared import test_apply
from tests.admin.declared.test_apply import Node, start
from tests.admin.declared.test_managed import APP, bucket, revise, secret

node = test_apply.node  # a fixture


async def test_the_switch_does_not_undo_what_was_done_about_a_leak_before(node: Node) -> None:
    content = {"users": {name: {"secret": "leaked-secret"} for name in ("app", "bob")}}
    await start(node, content)
    await users.delete_key(node[0], calls.DeleteKey("app"))
    await users.rotate_secrets(*node, calls.RotateSecrets(("bob",)))
    done = await revise(node, 1, content)
    assert (done.deleted, done.unacknowledged) == (["key app"], ["1 secret keys.bob"])


async def test_a_user_that_leaves_the_file_as_the_switch_is_set_is_reported(node: Node) -> None:
    await start(node, APP)
    done = await revise(node, 1, bucket())
    assert [(each.thing, each.field) for each in done.differences] == [("app", "user"), ("app", "key")]
    assert secret(node) == "first-secret"
