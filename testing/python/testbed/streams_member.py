"""A member of a streams group (KIP-1071) that needs no JVM."""

from collections.abc import Sequence

from testbed.raw_client import RawClient
from testbed.waiting import wait_until


def join_streams_group(port: int, group: str, member: str, topics: Sequence[str]) -> None:
    """Joins on a single broker with one subtopology that reads `topics`, and returns once the member has tasks.

    The member then stays until its session ends."""
    request = {"group_id": group, "member_id": member, "process_id": member, "rebalance_timeout_ms": 60_000,
               "topology": {"subtopologies": [{"subtopology_id": "0", "source_topics": list(topics)}]},
               "active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
    with RawClient(port) as client:
        client.call("FindCoordinator", 3, {"key": group})
        wait_until(f"{member} has tasks", lambda: client.call("StreamsGroupHeartbeat", 0, request)["active_tasks"])
