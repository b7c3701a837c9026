"""The requests by which REST answers of two workers are compared, in the order in which they are sent."""

from dataclasses import dataclass
from typing import Any

from testbed.worker import FILE_SINK, FILE_SOURCE, Answer

TRANSFORMS = "org.apache.kafka.connect.transforms"


@dataclass(frozen=True)
class Request:
    """One call. `until` repeats a GET until its answer, without blanks, has this text.

    A connector and its tasks change state separately, so a status is also repeated until it shows `connector_state`.
    `kafka_until` is an `until` for Apache Kafka alone: moldau must be right at once.
    """

    method: str
    path: str
    body: Any = None
    until: str = ""
    raw: str = ""
    connector_state: str = ""
    kafka_until: str = ""

    def is_settled(self, answer: Answer, kind: str) -> bool:
        text = answer.text.replace(" ", "")
        if self.until not in text or (kind == "kafka" and self.kafka_until not in text):
            return False
        return not self.connector_state or answer.json["connector"]["state"] == self.connector_state

    def __str__(self) -> str:
        return f"{self.method} {self.path} {self.raw or self.body or ''}".rstrip()


def runs(name: str, state: str = "RUNNING") -> Request:
    return Request("GET", f"/connectors/{name}/status", until=f'"tasks":[{{"id":0,"state":"{state}"',
                   connector_state="PAUSED" if state == "PAUSED" else "RUNNING")


def lines(folder: str, **more: str) -> dict[str, str]:
    return {"connector.class": FILE_SOURCE, "file": f"{folder}/in.txt", "topic": "lines", "tasks.max": "1", **more}


def creations(folder: str) -> list[Request]:
    """What makes connectors, and what is no way to make one."""
    config = lines(folder)
    return [
        Request("GET", "/"),
        Request("GET", "/connectors"),
        Request("GET", "/health"),
        Request("GET", "/nowhere"),
        Request("POST", "/connectors", {"name": "source", "config": config}),
        runs("source"),
        Request("POST", "/connectors", {"name": "source", "config": config}),
        Request("POST", "/connectors", {"name": "other", "config": {**config, "name": "another"}}),
        Request("POST", "/connectors", {"name": "other"}),
        Request("POST", "/connectors", {"name": "other", "config": {"file": "x"}}),
        Request("POST", "/connectors", {"name": "other", "config": {"connector.class": "org.example.None"}}),
        Request("POST", "/connectors", {"name": "other", "config": {**config, "tasks.max": "none"}}),
        Request("POST", "/connectors", {"name": "", "config": config}),
        Request("POST", "/connectors", {"name": "other", "config": config, "unknown": 1}),
        Request("POST", "/connectors", raw="{"),
        Request("POST", "/connectors", {"name": "paused", "config": config, "initial_state": "PAUSED"}),
        Request("GET", "/connectors/paused/status", until='"state":"PAUSED"', connector_state="PAUSED"),
        Request("POST", "/connectors", {"name": "odd", "config": config, "initial_state": "SLEEPING"}),
        Request("POST", "/connectors", {"name": "Zeilen für 50", "config": {**config, "topic": "Zeilen"}}),
        runs("Zeilen%20f%C3%BCr%2050"),
        Request("DELETE", "/connectors/Zeilen%20f%C3%BCr%2050"),
        Request("DELETE", "/connectors"),
    ]


def views() -> list[Request]:
    """What shows connectors that are there, and those that aren't."""
    return [
        Request("GET", "/connectors"),
        Request("GET", "/connectors?expand=info"),
        Request("GET", "/connectors?expand=status&expand=info"),
        Request("GET", "/connectors?expand=other"),
        *(Request("GET", f"/connectors/{name}{part}") for part in (
            "", "/config", "/tasks", "/tasks/0/status", "/status", "/topics") for name in ("source", "none")),
        Request("GET", "/connectors/source/tasks-config"),
        Request("GET", "/connectors/source/tasks/7/status"),
        Request("PUT", "/connectors/source/topics/reset"),
    ]


def changes(folder: str) -> list[Request]:
    sink = {"connector.class": "FileStreamSink", "file": f"{folder}/out.txt", "topics": "lines", "tasks.max": "1"}
    return [
        Request("PUT", "/connectors/source/config", lines(folder, **{"batch.size": "7"})),
        Request("PUT", "/connectors/source/config", lines(folder, name="another")),
        Request("PUT", "/connectors/source/config", {"file": "x"}),
        Request("PATCH", "/connectors/source/config", {"batch.size": "8", "tasks.max": None}),
        Request("PATCH", "/connectors/none/config", {"batch.size": "8"}),
        Request("PUT", "/connectors/new/config", sink),
        runs("new"),
        Request("PUT", "/connectors/new/pause"),
        runs("new", "PAUSED"),
        Request("PUT", "/connectors/new/resume"),
        runs("new"),
        *(Request("PUT", f"/connectors/none/{what}") for what in ("pause", "resume", "stop")),
        # This answer shows the current states, so it comes first: Kafka's status may not show a restart until later.
        Request("POST", "/connectors/new/restart?includeTasks=true&onlyFailed=true"),
        Request("POST", "/connectors/new/restart"),
        Request("POST", "/connectors/new/restart?includeTasks=true"),
        runs("new"),
        Request("POST", "/connectors/none/restart"),
        Request("POST", "/connectors/none/restart?includeTasks=true"),
        runs("new"),
        Request("POST", "/connectors/new/tasks/0/restart"),
        Request("POST", "/connectors/none/tasks/0/restart"),
    ]


def offsets(folder: str) -> list[Request]:
    wanted = {"offsets": [{"partition": {"filename": f"{folder}/in.txt"}, "offset": {"position": 3}}]}
    wrong = {"offsets": [{"partition": {"x": 1}, "offset": {"position": 3}}]}
    topic = {"kafka_topic": "lines", "kafka_partition": 0}
    read = {"offsets": [{"partition": topic, "offset": {"kafka_offset": 1}}]}
    return [
        Request("GET", "/connectors/source/offsets", until='"position":6'),
        Request("GET", "/connectors/none/offsets"),
        Request("PATCH", "/connectors/source/offsets", wanted),
        Request("DELETE", "/connectors/source/offsets"),
        Request("PUT", "/connectors/source/stop"),
        Request("GET", "/connectors/source/status", until='"tasks":[]', connector_state="STOPPED"),
        Request("GET", "/connectors/source"),
        Request("PATCH", "/connectors/source/offsets", wanted),
        Request("GET", "/connectors/source/offsets"),
        Request("PATCH", "/connectors/source/offsets", {"offsets": []}),
        Request("PATCH", "/connectors/source/offsets", wrong),
        Request("PATCH", "/connectors/source/offsets", {}),
        Request("DELETE", "/connectors/source/offsets"),
        # Kafka lists the partitions before it reads its offsets topic to the end, so it can show a deleted one as null.
        Request("GET", "/connectors/source/offsets", kafka_until='"offsets":[]'),
        Request("DELETE", "/connectors/none/offsets"),
        Request("PATCH", "/connectors/none/offsets", wanted),
        Request("GET", "/connectors/new/offsets", until='"kafka_offset":3'),
        Request("PUT", "/connectors/new/stop"),
        Request("GET", "/connectors/new/status", until='"tasks":[]', connector_state="STOPPED"),
        Request("PATCH", "/connectors/new/offsets", wanted),
        Request("PATCH", "/connectors/new/offsets", read),
        Request("GET", "/connectors/new/offsets"),
        Request("PATCH", "/connectors/new/offsets", {"offsets": [{"partition": topic, "offset": None}]}),
        Request("GET", "/connectors/new/offsets"),
        Request("DELETE", "/connectors/new/offsets"),
    ]


def plugins(folder: str) -> list[Request]:
    def check(kind: str, config: dict[str, str]) -> Request:
        return Request("PUT", f"/connector-plugins/{kind}/config/validate", config)

    classes = ["FileStreamSource", "FileStreamSink", "org.example.None",
               *(f"org.apache.kafka.connect.{name}" for name in (
                   "json.JsonConverter", "storage.StringConverter", "storage.SimpleHeaderConverter",
                   "converters.ByteArrayConverter", "converters.LongConverter")),
               *(f"{TRANSFORMS}.{name}" for name in (
                   "Cast$Value", "DropHeaders", "ExtractField$Key", "Filter", "Flatten$Value", "HeaderFrom$Value",
                   "HoistField$Value", "InsertField$Value", "InsertHeader", "MaskField$Value", "RegexRouter",
                   "ReplaceField$Value", "SetSchemaMetadata$Value", "TimestampConverter$Value", "TimestampRouter",
                   "ValueToKey", "predicates.HasHeaderKey", "predicates.RecordIsTombstone",
                   "predicates.TopicNameMatches"))]
    changed = lines(folder, name="v", transforms="a,b,c", predicates="p", **{
        "transforms.a.type": f"{TRANSFORMS}.HoistField$Value", "transforms.a.field": "line",
        "transforms.a.predicate": "p", "transforms.b.type": "org.example.None",
        "transforms.c.type": f"{TRANSFORMS}.Cast$Key", "transforms.c.spec": "int99", "batch.size": "some",
        "errors.log.enable": "maybe", "key.converter": "org.example.None",
        "predicates.p.type": f"{TRANSFORMS}.predicates.TopicNameMatches", "predicates.p.pattern": "["})
    return [
        Request("GET", "/connector-plugins"),
        Request("GET", "/connector-plugins?connectorsOnly=false"),
        *(Request("GET", f"/connector-plugins/{name}/config") for name in classes),
        check("FileStreamSource", lines(folder, name="v")),
        check("FileStreamSource", {"connector.class": FILE_SOURCE}),
        check("FileStreamSource", {"connector.class": FILE_SINK}),
        check("FileStreamSource", {}),
        check("FileStreamSink", {"connector.class": FILE_SINK, "name": "v", "tasks.max": "0", "topics": "a",
                                 "topics.regex": "b", "errors.tolerance": "some", "batch.size": "x"}),
        check("FileStreamSource", changed),
    ]


def loggers() -> list[Request]:
    path = "/admin/loggers/org.apache.kafka.connect"
    return [
        Request("GET", "/admin/loggers"),
        Request("PUT", path, {"level": "DEBUG"}),
        Request("GET", path),
        Request("GET", "/admin/loggers/org.example.none"),
        Request("PUT", path, {"level": "LOUD"}),
        Request("PUT", path, {}),
        Request("PUT", f"{path}?scope=cluster", {"level": "INFO"}),
        Request("PUT", f"{path}?scope=odd", {"level": "INFO"}),
        Request("PUT", path, {"level": "WARN"}),
    ]


def all_requests(folder: str) -> list[Request]:
    return [
        *creations(folder), *views(), *changes(folder), *offsets(folder), *plugins(folder), *loggers(),
        # Kafka shows a status of this task from here on.
        Request("POST", "/connectors/new/tasks/9/restart"),
        *(Request("DELETE", f"/connectors/{name}") for name in ("source", "source", "paused", "new")),
        Request("GET", "/connectors"),
    ]
