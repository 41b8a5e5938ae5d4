"""What a program that uses python3-etcd3 does, against the nodes at HOST:PORT given as arguments; prints "ok" at the end."""

import io
import sys

import etcd3
from etcd3 import transactions as t

HOST, PORT = sys.argv[1].rsplit(":", 1)
SECONDS = 20


def connect():
    return etcd3.client(host=HOST, port=int(PORT), timeout=SECONDS)


def ranges(db):
    for i, value in enumerate(["c", "a", "b"]):
        db.put(f"r/{i}", value)
    by_value = [value for value, _ in db.get_prefix("r/", sort_order="descend", sort_target="value")]
    assert by_value == [b"c", b"b", b"a"], by_value
    half_open = [meta.key for _, meta in db.get_range("r/0", "r/2", sort_order="ascend")]
    assert half_open == [b"r/0", b"r/1"], half_open
    assert [value for value, _ in db.get_prefix("r/", keys_only=True)] == [b"", b"", b""]
    value, meta = db.get("r/1", serializable=True)
    assert (value, meta.version) == (b"a", 1)
    assert db.get("r/none") == (None, None)
    assert db.put("r/0", "d", prev_kv=True).prev_kv.value == b"c"
    assert db.delete("r/0") and not db.delete("r/0")
    assert db.delete_prefix("r/").deleted == 2


def transactions(db):
    db.put("t/a", "1")
    db.put("t/b", "1")
    inner = t.Txn([t.Version("t/new") == 0], success=[t.Put("t/new", "made")], failure=[t.Delete("t/new")])
    done, answers = db.transaction(
        compare=[t.Value("t/", range_end="t0") == "1", t.Mod("t/a") > 0],
        success=[inner, t.Get("t/", "t0")], failure=[])
    assert done, "both keys of the range have that value"
    assert len(answers) == 2 and len(answers[1]) == 3, answers
    done, _ = db.transaction(compare=[t.Value("t/", range_end="t0") == "1"], success=[], failure=[t.Delete("t/", "t0")])
    assert not done and list(db.get_prefix("t/")) == []
    assert db.put_if_not_exists("t/a", "x") and not db.put_if_not_exists("t/a", "y")
    assert db.replace("t/a", "x", "z") and not db.replace("t/a", "x", "z")


def leases(db):
    lease = db.lease(60)
    db.put("l/key", "x", lease=lease)
    assert lease.granted_ttl == 60 and 0 < lease.remaining_ttl <= 60 and lease.keys == [b"l/key"]
    assert lease.refresh()[0].TTL == 60
    lease.revoke()
    assert db.get("l/key") == (None, None)


def watches(db):
    first = db.put("w/0", "old").header.revision
    events, cancel = db.watch_prefix("w/", start_revision=first, prev_kv=True)
    db.put("w/0", "new")
    db.delete("w/0")
    told = [next(events) for _ in range(3)]
    assert [type(event).__name__ for event in told] == ["PutEvent", "PutEvent", "DeleteEvent"], told
    assert told[1].prev_value == b"old" and told[1].value == b"new"
    cancel()

    # Its own filters cannot be set: the client assigns them where it would have to add them.
    events, cancel = db.watch("w/1", progress_notify=True)
    db.put("w/1", "x")
    assert next(events).value == b"x"
    cancel()

    last = db.put("w/2", "x").header.revision
    db.compact(last)
    try:
        db.compact(last)
        raise AssertionError("compacted twice")
    except AssertionError:
        raise
    except Exception as refused:  # The client has no name of its own for it.
        assert "compacted" in str(refused), refused
    events, cancel = db.watch("w/2", start_revision=first)
    try:
        next(events)
        raise AssertionError("watched what is compacted")
    except etcd3.exceptions.RevisionCompactedError as refused:
        assert refused.compacted_revision == last


def locks(db):
    # Only locks that are free: with the Debian package the client fails as soon as it has to wait for one.
    for _ in range(2):
        with db.lock("m", ttl=30) as lock:
            assert lock.is_acquired() and lock.refresh()[0].TTL == 30
    assert not lock.is_acquired()


def members(db):
    all_members = list(db.members)
    assert len(all_members) == 3 and all(member.name and member.client_urls for member in all_members)
    status = db.status()
    assert status.version == "3.5.24" and status.leader.id in [member.id for member in all_members]
    assert status.db_size > 0 and status.raft_index > 0


def upkeep(db):
    db.defragment()
    assert db.hash() != 0
    assert list(db.list_alarms()) == []
    alarm = db.create_alarm(member_id=db.status().leader.id)
    assert len(alarm) == 1 and len(list(db.list_alarms())) == 1
    assert len(list(db.disarm_alarm(member_id=alarm[0].member_id))) == 1 and list(db.list_alarms()) == []
    saved = io.BytesIO()
    db.snapshot(saved)
    assert len(saved.getvalue()) > 4096


for part in (ranges, transactions, leases, watches, locks, members, upkeep):
    print(part.__name__, flush=True)
    part(connect())
print("ok")
