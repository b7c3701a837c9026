"""Groups whose member outlives the brokers. A coordinator that had lost the member would refuse its heartbeat."""

import struct
from typing import Any

from testbed.raw_client import RawClient

from tests.upgrade import contents
from tests.upgrade.state import State

SESSION_TIMEOUT_MS = 1_800_000
TOPIC = "records"


class Member(State):
    remembered = ("member_id", "epoch")

    def ask_coordinator(self, api: str, version: int, **request: Any) -> dict[str, Any]:
        return contents.ask_coordinator(self.test.cluster[0].port, self.name, api, version, request)


class ClassicMember(Member):
    # In version 0 of the consumer protocol: the topic, and its partition 0. Both have no user data.
    SUBSCRIPTION = struct.pack(">hih7si", 0, 1, len(TOPIC), TOPIC.encode(), -1)
    ASSIGNMENT = struct.pack(">hih7siii", 0, 1, len(TOPIC), TOPIC.encode(), 1, 0, -1)

    def create(self) -> None:
        joined = self.ask_coordinator("JoinGroup", 3, session_timeout_ms=SESSION_TIMEOUT_MS, rebalance_timeout_ms=60_000,
                                      protocol_type="consumer",
                                      protocols=[{"name": "range", "metadata": self.SUBSCRIPTION}])
        self.member_id, self.epoch = joined["member_id"], joined["generation_id"]
        self.sync([{"member_id": self.member_id, "assignment": self.ASSIGNMENT}])

    def sync(self, assignments: list[dict[str, Any]]) -> dict[str, Any]:
        return self.ask_coordinator("SyncGroup", 3, member_id=self.member_id, generation_id=self.epoch,
                                    assignments=assignments)

    def check(self) -> None:
        self.ask_coordinator("Heartbeat", 3, member_id=self.member_id, generation_id=self.epoch)
        self.test.assertEqual(self.sync([])["assignment"], self.ASSIGNMENT)


class ConsumerMember(Member):
    """KIP-848."""

    since = (0, 3)

    def send_heartbeat(self, epoch: int) -> dict[str, Any]:
        """The response to a full request has the assignment."""
        return self.ask_coordinator("ConsumerGroupHeartbeat", 1, member_id=self.member_id, member_epoch=epoch,
                                    rebalance_timeout_ms=60_000, subscribed_topic_names=[TOPIC], topic_partitions=[])

    def assigned_partitions(self, response: dict[str, Any]) -> list[list[int]]:
        return [topic["partitions"] for topic in (response["assignment"] or {}).get("topic_partitions", ())]

    def create(self) -> None:
        self.member_id, self.epoch = "member", 0

        def join() -> bool:
            response = self.send_heartbeat(self.epoch)
            self.epoch = response["member_epoch"]
            return bool(self.assigned_partitions(response))

        self.test.until("the member has its partition", join)

    def check(self) -> None:
        response = self.send_heartbeat(self.epoch)
        self.test.assertEqual((response["member_epoch"], self.assigned_partitions(response)), (self.epoch, [[0]]))


class StreamsMember(Member):
    """KIP-1071."""

    since = (0, 5)

    def send_heartbeat(self, **request: Any) -> dict[str, Any]:
        return self.ask_coordinator("StreamsGroupHeartbeat", 0, member_id=self.member_id, **request)

    def create(self) -> None:
        self.member_id = "member"
        topology = {"subtopologies": [{"subtopology_id": "0", "source_topics": [TOPIC]}]}
        response = self.send_heartbeat(process_id="process", rebalance_timeout_ms=60_000, topology=topology,
                                       active_tasks=[], standby_tasks=[], warmup_tasks=[])
        self.epoch = response["member_epoch"]

        def has_tasks() -> bool:
            self.epoch = self.send_heartbeat(member_epoch=self.epoch)["member_epoch"]
            return bool(self.describe()["members"][0]["assignment"]["active_tasks"])

        self.test.until("the member has its task", has_tasks)

    def describe(self) -> dict[str, Any]:
        with RawClient(self.test.cluster[0].port) as client:
            port = client.call("FindCoordinator", 3, {"key": self.name})["port"]
        with RawClient(port) as client:
            group, = client.call("StreamsGroupDescribe", 0, {"group_ids": [self.name]})["groups"]
        return group

    def check(self) -> None:
        self.test.assertEqual(self.send_heartbeat(member_epoch=self.epoch)["member_epoch"], self.epoch)
        group = self.describe()
        self.test.assertEqual([one["source_topics"] for one in group["topology"]["subtopologies"]], [[TOPIC]])
        self.test.assertEqual([member["assignment"]["active_tasks"] for member in group["members"]],
                              [[{"subtopology_id": "0", "partitions": [0]}]])


KINDS = (ClassicMember, ConsumerMember, StreamsMember)
