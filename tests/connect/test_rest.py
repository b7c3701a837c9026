"""REST of a moldau worker beside that of Apache Kafka's: the same requests, and every difference in status codes, fields
and values listed with its reason. How messages are worded may differ."""

import re
import tempfile
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from rest_requests import Request, all_requests
from testbed.node import Node
from testbed.ports import free_ports
from testbed.waiting import poll
from testbed.worker import Answer, Worker

# The answer is compared even if it isn't what was waited for.
PATIENCE_SECONDS = 20
WORDING = {"message", "documentation", "trace"}
# Each worker has its own: only the type counts.
OWN = {"commit", "kafka_cluster_id", "last_modified"}


@dataclass(frozen=True)
class Expected:
    """Differences that are meant: in answers to requests that match, at places that match."""

    requests: str
    places: str
    why: str
    # Of standalone workers alone.
    is_standalone: bool = False


EXPECTED = [
    Expected(r"POST /connectors$|PUT .*/validate$", "status", "a request that makes no sense is 400, where Kafka has 500"),
    Expected(r"(PUT|POST) /connectors/none/", "status", "a connector that isn't there is 404, where Kafka has 500", True),
    Expected(r"GET /connectors/source/offsets", r".*/offset/(inode|start|end|modified|created|others|checksum)",
             "the file source stores by what it knows a renamed file again"),
    Expected(r"GET /connector-plugins(\?.*)?$",
             r"/(moldau|io\.confluent|io\.debezium|io\.aiven|com\.clickhouse|com\.mongodb|org\.apache\.iceberg)\..*",
             "moldau has more connectors"),
    Expected(r"PUT .*/validate$", r"/configs/transforms\.[abc]\.type/value/recommended_values",
             "moldau has Debezium's transforms"),
    Expected(r"PUT .*/validate$", r"/configs/(key|value|header)\.converter/value/recommended_values",
             "moldau has the converters for schema registries"),
    Expected(r"(GET|PUT) /connector-plugins/FileStreamSource/", r"(/configs)?/"
             r"(csv\..*|encoding|encoding\.errors|files|format|json\.errors|last\.line\.wait\.ms|line\.max\.bytes|start"
             r"|multiline\.start|filename\.as)",
             "the file source follows rotated files, and reads JSON, CSV and other encodings"),
    Expected(r"(GET|PUT) /connector-plugins/FileStreamSink/", r"(/configs)?/format", "the file sink writes JSON, too"),
    Expected(r"GET /connector-plugins/.*(ReplaceField|Flatten).*", r"/(blacklist|whitelist|replace\.null\.with\.default)",
             "ReplaceField takes the names of Kafka 3 too, and Flatten can keep a null"),
    Expected(r"(GET|PUT) /admin/loggers", r"/.*", "there is one log with one level; Kafka has a logger a Java class"),
]


def key_of(item: Any) -> str | None:
    """What names an item of a list: a property, a plug-in or a task."""
    if not isinstance(item, dict):
        return None
    if "definition" in item:
        return str(item["definition"]["name"])
    return f"{item['class']} {item['type']}" if "class" in item else item.get("name")


def differences(kafka: Any, ours: Any, place: str = "") -> Iterator[tuple[str, Any, Any]]:
    """Where two answers differ, with what stands there."""
    if isinstance(kafka, dict) and isinstance(ours, dict):
        for key in [*kafka, *(key for key in ours if key not in kafka)]:
            if key not in kafka or key not in ours:
                yield f"{place}/{key}", kafka.get(key, "nothing"), ours.get(key, "nothing")
            elif key in OWN:
                yield from differences(type(kafka[key]).__name__, type(ours[key]).__name__, f"{place}/{key}")
            elif key in ("errors", "error_count"):
                # Kafka says some mistakes twice, since it also checks the null that it reads in such a place.
                yield from differences(bool(kafka[key]), bool(ours[key]), f"{place}/{key}")
            elif key not in WORDING:
                yield from differences(kafka[key], ours[key], f"{place}/{key}")
    elif isinstance(kafka, list) and isinstance(ours, list):
        names = [[key_of(item) for item in items] for items in (kafka, ours)]
        if all(names[0] + names[1]) and names[0] + names[1]:
            yield from differences(dict(zip(names[0], kafka)), dict(zip(names[1], ours)), place)
            common = [[name for name in some if name in others] for some, others in (names, reversed(names))]
            if common[0] != common[1]:
                yield f"{place}/order", *common
        elif len(kafka) == len(ours):
            for number, (one, other) in enumerate(zip(kafka, ours)):
                yield from differences(one, other, f"{place}/{number}")
        else:
            yield place or "/", kafka, ours
    elif kafka != ours:
        yield place or "/", kafka, ours


def ask_all(kind: str, group: str, folder: Path, ports: list[int]) -> list[tuple[Request, Answer]]:
    """The answers of one kind of worker, which has a broker of its own."""
    (folder / "in.txt").write_text("a\nb\nc\n")
    broker = Node("moldau", folder / "broker", {"num.partitions": 1}, ports[:2])
    worker = Worker(kind, folder, broker.bootstrap, ports[2], group, {"moldau.log.level": "warn"})
    try:
        broker.start()
        worker.launch().wait_until_ready()
        answers = []
        for request in all_requests(str(folder)):
            answer = poll(lambda: worker.ask(request.method, request.path, request.body, request.raw),
                          lambda answer: request.is_settled(answer, kind), PATIENCE_SECONDS)
            own = answer.text.replace(str(folder), "FOLDER").replace(worker.name, "WORKER")
            answers.append((request, Answer(answer.status, own)))
        return answers
    finally:
        worker.kill()
        broker.kill()


class RestComparison(unittest.TestCase):
    def test_a_standalone_workers_answers_differ_from_kafka_connects_only_for_a_reason(self) -> None:
        self.compare("")

    def test_a_distributed_workers_answers_differ_from_kafka_connects_only_for_a_reason(self) -> None:
        self.compare("workers")

    def compare(self, group: str) -> None:
        with tempfile.TemporaryDirectory(prefix="moldau-rest-") as folder, ThreadPoolExecutor(2) as both:
            ports = free_ports(6)
            kafkas, ours = (Path(folder) / kind for kind in ("kafka", "moldau"))
            for one in (kafkas, ours):
                one.mkdir()
            asked = [both.submit(ask_all, "kafka", group, kafkas, ports[:3]),
                     both.submit(ask_all, "moldau", group, ours, ports[3:])]
            pairs = list(zip(asked[0].result(), asked[1].result(), strict=True))
        expected = [one for one in EXPECTED if not (group and one.is_standalone)]
        surprises, met = [], set()
        for (request, kafka), (_, our) in pairs:
            found = [("status", kafka.status, our.status)] if kafka.status != our.status else \
                list(differences(kafka.json, our.json))
            sent = f"{request.method} {request.path}"
            for place, theirs, mine in found:
                reasons = [one for one in expected if re.match(one.requests, sent) and re.fullmatch(one.places, place)]
                met.update(reasons)
                if not reasons:
                    surprises.append(f"{request}\n  {place}\n    kafka  {theirs}\n    moldau {mine}")
        self.assertEqual([], surprises, "\n".join(surprises))
        if not group:
            self.assertEqual([], [one.why for one in expected if one not in met], "these differences are gone")
        print(f"{len(pairs)} answers compared")


if __name__ == "__main__":
    unittest.main()
