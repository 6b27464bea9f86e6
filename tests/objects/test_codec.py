"""Which codecs can share the blobs of a body."""

from mys3d.auth.data_keys import DataKey
from mys3d.model.objects import Sealing
from mys3d.objects.codec import PLAIN
from mys3d.objects.encrypted import Encrypted


def test_a_copy_shares_blobs_only_if_it_has_the_same_encryption():
    first, same, other = (
        Encrypted(Sealing("SSE-C", "", b""), DataKey(bytes(32)), [(b"md5", md5)]) for md5 in (b"a", b"a", b"b")
    )
    assert [PLAIN.can_share(each) for each in (PLAIN, first)] == [True, False]
    assert [first.can_share(each) for each in (same, other, PLAIN)] == [True, False, False]
