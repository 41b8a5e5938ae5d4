"""The Python client of the comparison with a release. Order.cs describes its input and its output."""

import contextlib
import json
import sys
import threading
from urllib.parse import urlsplit

import etcd3
from etcd3 import exceptions

RIGHT, NO_EFFECT, UNKNOWN, WRONG = range(4)
NO_PROXY = [("grpc.enable_http_proxy", 0)]
WRITES = {"Put", "Txn", "LeaseGrant"}


class WrongResult(Exception):
    pass


def check(order, value):
    if value is None or len(value) != order["Value"]["Length"]:
        raise WrongResult()


def take(db, order):
    key = order["Key"] + "/0"
    _, (found, _) = db.transaction([], success=[db.transactions.get(key), db.transactions.delete(key)], failure=[])
    check(order, found[0][0] if found else None)


def first(db, key, **options):
    response = db.watch_once_response(key, timeout=db.timeout, **options)
    if isinstance(response, Exception):
        raise response
    return response.events[0]


def replay(db, order):
    with contextlib.suppress(exceptions.RevisionCompactedError):
        check(order, first(db, order["Value"]["Key"], start_revision=order["Shared"]["Revision"]).value)


CALLS = {
    "Range": lambda db, order: check(order, db.get(order["Value"]["Key"])[0]),
    "LocalRange": lambda db, order: check(order, db.get(order["Value"]["Key"], serializable=True)[0]),
    "Put": lambda db, order: db.put(order["Key"], "new"),
    "Txn": take,
    "Watch": lambda db, order: first(db, order["Shared"]["BusyKey"]),
    "PastWatch": replay,
    "LeaseGrant": lambda db, order: db.lease(600),
    "LeaseKeepAlive": lambda db, order: list(db.refresh_lease(order["Shared"]["Lease"])),
}


def classify(error, call):
    if isinstance(error, WrongResult):
        return WRONG
    # The library reports every "unavailable" alike, so no failed write is known to have had no effect.
    return UNKNOWN if call in WRITES or isinstance(error, exceptions.WatchTimedOut) else NO_EFFECT


def run(order, clients, output):
    url = urlsplit(order["Endpoints"][0])
    outcome = {"Id": order["Id"], "Part": "call", "Class": RIGHT, "Error": ""}
    db = None
    try:
        timeout = order["DeadlineMs"] / 1000 or None
        db = etcd3.client(url.hostname, url.port, timeout=timeout, grpc_options=NO_PROXY)
        clients.append(db)
        CALLS[order["Call"]](db, order)
    except Exception as error:
        outcome.update(Class=classify(error, order["Call"]) if db else NO_EFFECT, Error=" ".join(repr(error).split()))
    with output:
        print(json.dumps(outcome), flush=True)
    if db:
        db.close()  # Its watch thread would reconnect without a pause.


def main():
    print(",".join(CALLS), flush=True)
    clients, output = [], threading.Lock()
    for line in sys.stdin:
        order = json.loads(line)
        if order["Action"] == "call":
            threading.Thread(target=run, args=(order, clients, output), daemon=True).start()
        while order["Action"] == "close" and clients:
            clients.pop().close()


main()
