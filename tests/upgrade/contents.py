"""What a cluster holds: topics, their settings and records, and the groups' commits."""

import contextlib
import hashlib
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, ConfigSource
from testbed.raw_client import RawClient
from testbed.waiting import TIMEOUT_SECONDS, poll, wait_until

# COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR.
COORDINATOR_ERRORS = (14, 15, 16)


def admin_client(bootstrap: str) -> AdminClient:
    return AdminClient({"bootstrap.servers": bootstrap, "log_level": 2})


def topic_names(admin: AdminClient) -> list[str]:
    return sorted(admin.list_topics(timeout=TIMEOUT_SECONDS).topics)


def topic_settings(admin: AdminClient) -> dict[str, dict[str, str]]:
    """The settings that each topic has of its own."""
    futures = admin.describe_configs([ConfigResource("topic", name) for name in topic_names(admin)])
    return {resource.name: {name: entry.value for name, entry in future.result().items()
                            if entry.source == ConfigSource.DYNAMIC_TOPIC_CONFIG.value}
            for resource, future in futures.items()}


def describe_topics(admin: AdminClient) -> dict[str, Any]:
    settings = topic_settings(admin)
    topics = [future.result() for future in admin.describe_topics(TopicCollection(list(settings))).values()]
    return {topic.name: {"id": str(topic.topic_id), "settings": settings[topic.name],
                         "replicas": [[node.id for node in partition.replicas] for partition in topic.partitions]}
            for topic in topics}


def ask_coordinator(port: int, group: str, api: str, version: int, request: dict[str, Any]) -> dict[str, Any]:
    """Asks the broker on `port` for the group's coordinator, and retries until that is ready."""
    def ask() -> dict[str, Any]:
        with RawClient(port) as client:
            found = client.call("FindCoordinator", 3, {"key": group})
        if found["error_code"] != 0:
            return found
        with RawClient(found["port"]) as client:
            return client.call(api, version, {"group_id": group, **request})

    response = poll(ask, lambda response: response["error_code"] not in COORDINATOR_ERRORS, TIMEOUT_SECONDS)
    assert response["error_code"] == 0, f"{api} of {group}: {response}"
    return response


def committed_offsets(bootstrap: str, group: str) -> dict[str, list[Any]]:
    """confluent-kafka's own call may return other bytes as a commit's metadata."""
    port = int(bootstrap.rpartition(":")[2])
    return {f"{topic['name']}/{one['partition_index']}": [one["committed_offset"], one["metadata"]]
            for topic in ask_coordinator(port, group, "OffsetFetch", 5, {"topics": None})["topics"]
            for one in topic["partitions"]}


def read_records(bootstrap: str, partitions: list[TopicPartition]) -> dict[tuple[str, int], list[Any]]:
    """The committed records of each partition."""
    records: dict[tuple[str, int], list[Any]] = {(one.topic, one.partition): [] for one in partitions}
    unfinished = set(records)
    settings = {"bootstrap.servers": bootstrap, "group.id": "contents", "enable.auto.commit": False, "check.crcs": True,
                "enable.partition.eof": True, "isolation.level": "read_committed", "fetch.wait.max.ms": 20, "log_level": 2}
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.assign(partitions)

        def read_more() -> bool:
            for record in consumer.consume(100_000, 0.05):
                if not record.error():
                    records[record.topic(), record.partition()].append(record)
                else:
                    assert record.error().code() == KafkaError._PARTITION_EOF, record.error()
                    unfinished.discard((record.topic(), record.partition()))
            return not unfinished

        wait_until("all partitions are read", read_more, interval=0, details=lambda: unfinished)
    return records


def summarize_records(records: list[Any], is_compacted: bool) -> dict[str, Any]:
    """Compaction may go on at any time, so only each key's last record counts in a compacted topic."""
    if is_compacted:
        last = {record.key(): record for record in records}.values()
        records = sorted((record for record in last if record.value() is not None), key=lambda record: record.offset())
    fields = [(record.offset(), record.timestamp(), record.key(), record.value(), record.headers()) for record in records]
    return {"records": len(records), "sha256": hashlib.sha256(repr(fields).encode()).hexdigest()[:16]}


def describe_contents(bootstrap: str) -> dict[str, Any]:
    """It leaves out the records of the coordinators' topics, to which the brokers add by themselves."""
    admin = admin_client(bootstrap)
    topics = describe_topics(admin)
    partitions = [TopicPartition(name, number, OFFSET_BEGINNING) for name, topic in topics.items()
                  if not name.startswith("__") for number in range(len(topic["replicas"]))]
    summaries = {}
    for (topic, number), records in read_records(bootstrap, partitions).items():
        is_compacted = "compact" in topics[topic]["settings"].get("cleanup.policy", "")
        summaries[f"{topic}/{number}"] = summarize_records(records, is_compacted)
    listed = admin.list_consumer_groups().result()
    assert not listed.errors, listed.errors
    commits = {group.group_id: committed_offsets(bootstrap, group.group_id) for group in listed.valid}
    return {"topics": topics, "partitions": summaries, "commits": {group: one for group, one in commits.items() if one}}
