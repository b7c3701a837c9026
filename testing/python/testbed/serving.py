"""`moldau serve` on ports of its own, and its clients of HTTP."""

import http.client
import json
import os
import ssl
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Any, Self

from testbed.ports import free_ports
from testbed.process import Server
from testbed.waiting import TIMEOUT_SECONDS


@dataclass(frozen=True)
class Reply:
    status: int
    headers: http.client.HTTPMessage
    text: str

    @property
    def json(self) -> Any:
        return json.loads(self.text, parse_float=Decimal)


@dataclass(frozen=True)
class Event:
    name: str
    data: Any


class Subscriber:
    """Reads server-sent events, and keeps the rows that they describe."""

    def __init__(self, service: "Service", path: str, headers: Mapping[str, str] | None = None) -> None:
        self.path, self.headers = path, dict(headers or {})
        self.last_id = ""
        # By the JSON of their keys.
        self.rows: dict[str, Any] = {}
        self.connect(service)

    def connect(self, service: "Service") -> None:
        connection = service.connect()
        connection.request(
            "GET", self.path, headers=self.headers | ({"Last-Event-ID": self.last_id} if self.last_id else {})
        )
        self.response = connection.getresponse()
        assert self.response.status == 200, self.response.read()

    def close(self) -> None:
        self.response.close()

    def __iter__(self) -> Iterator[Event]:
        """Ends with the connection. A heartbeat has an empty name."""
        fields: dict[str, str] = {}
        while (line := self.response.readline().decode()).endswith("\n"):
            if line != "\n":
                name, _, fields[name] = line[:-1].partition(": ")
                continue
            event = Event(fields.get("event", ""), json.loads(fields.get("data", "{}"), parse_float=Decimal))
            self.last_id = fields.get("id", self.last_id)
            fields = {}
            if event.name == "snapshot":
                self.rows = {}
            for change in event.data.get("changes", []):
                self.rows.pop(json.dumps(change["key"]), None)
                if change["value"] is not None:
                    self.rows[json.dumps(change["key"])] = change["value"]
            yield event

    def next(self) -> Event:
        """Skips a few heartbeats."""
        for _, event in zip(range(12), self, strict=False):
            if event.name:
                return event
        raise AssertionError("no event has come")


class Service(Server):
    def __init__(self, folder: Path, bootstrap: str, *options: object, authority: Path | None = None) -> None:
        self.http_port, self.postgres_port = free_ports(2)
        super().__init__("moldau serve", folder / f"serve-{self.http_port}.log")
        self.options = ["--bootstrap-server", bootstrap, "--data", folder, *options]
        self.tls = ssl.create_default_context(cafile=authority) if authority else None

    def launch(self) -> Self:
        return self.spawn(
            [
                os.environ["MOLDAU_BIN"],
                "serve",
                "--http",
                f"127.0.0.1:{self.http_port}",
                "--postgres",
                f"127.0.0.1:{self.postgres_port}",
                *self.options,
            ]
        )

    def is_ready(self) -> bool:
        return b"Serving on " in self.log.read_bytes()[self.log_start :]

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_SECONDS, context=self.tls)
        return http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_SECONDS)

    def ask(self, path: str, body: object = None, headers: Mapping[str, str] | None = None) -> Reply:
        """A body makes it a POST."""
        connection = self.connect()
        try:
            text = body if body is None or isinstance(body, str) else json.dumps(body)
            connection.request("GET" if text is None else "POST", path, text and text.encode(), dict(headers or {}))
            response = connection.getresponse()
            return Reply(response.status, response.headers, response.read().decode())
        finally:
            connection.close()

    def rows(self, query: str, *parameters: object, wait: bool = False) -> list[tuple[Any, ...]]:
        reply = self.ask("/query", {"query": query, "parameters": parameters, "wait": wait})
        assert reply.status == 200, reply.text
        return [tuple(row.values()) for row in reply.json["rows"]]

    def metric(self, name: str) -> float:
        lines = self.ask("/metrics").text.splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"moldau_serve_{name} "))
