"""A program of release 0.5 whose keys have several encodings. It must stay as record.py ran it."""

import json
from dataclasses import dataclass
from datetime import timedelta

import moldau.streams as ms

USERS = ["anna", "jörg", "li"]
# No record, offset or store of the recording may expire.
BROKER = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
          "offsets.retention.minutes": 2**31 - 1}
PROPERTIES = {"topic.retention.ms": -1, "topic.delete.retention.ms": 2**62, "session.timeout.ms": 6000}


@dataclass(frozen=True)
class Visitor:
    name: str
    area: int


def user_key(name):
    """With spaces, an escape and unsorted members."""
    return json.dumps({"name": name, "area": 1.0})


def build(counts_amounts=False, grace=None):
    flow = ms.Builder()
    visits = flow.stream("visits", key=ms.JSON)
    visits.group_by_key().count("as-written")
    visits.group_by(lambda key, _: key, key=ms.JSON).count("rewritten")
    visits.group_by(lambda key, _: Visitor(key["name"], 1), key=Visitor).count("typed")
    visits.group_by_key().windowed(ms.tumbling(timedelta(hours=1), grace=grace)).count("windows")
    amounts = visits.group_by_key()
    _ = amounts.count("amounts") if counts_amounts else amounts.sum(store="amounts")
    visits.join(flow.table("users", "users", key=ms.JSON), lambda _, name: name).to("out", key=ms.JSON)
    return flow


def application(node, folder, flow):
    return ms.Application(flow, "app", node.bootstrap, state_dir=folder / "state", properties=PROPERTIES)


def records(value_of, time_ms):
    """For `moldau produce --json`: one of each user."""
    return "".join(json.dumps({"key": user_key(name), "value": json.dumps(value_of(name)), "timestamp": time_ms}) + "\n"
                   for name in USERS)
