"""A request for each API, with the ACLs that are just enough for it. access_test.py sends them."""

import dataclasses
import struct

from testbed import raw_client
from testbed.raw_client import crc32c

RESOURCES = {"Topic": 2, "Group": 3, "Cluster": 4, "TransactionalId": 5}
OPERATIONS = {"Read": 3, "Write": 4, "Create": 5, "Delete": 6, "Alter": 7, "Describe": 8, "ClusterAction": 9,
              "DescribeConfigs": 10, "AlterConfigs": 11, "IdempotentWrite": 12}
# These exist before the first case. The groups have an offset for each of the first two.
TOPICS = ("t", "hidden", "doomed", "doomed-by-id")
GROUPS = ("g", "hidden", "doomed", "trimmed")
OTHER_CLUSTER = "AAAAAAAAAAAAAAAAAAAAAQ"
SOME_ID = bytes(range(16))
SHARE_OFFSETS = {"group_id": "queue", "topics": [{"topic_name": "t", "partitions": [{}]}]}


@dataclasses.dataclass
class Case:
    api: str
    request: dict
    # "Read Topic t", "Alter Cluster". Without any one of them the response must be another.
    needs: tuple = ()
    # The listeners that it is sent to; by default all that serve the API.
    on: tuple = ()
    # Response fields that are compared besides error codes and authorized operations.
    fields: tuple = ()
    # Why the two brokers differ once the request is allowed, if they do. Then only authorization errors are compared.
    differs: str = ""
    # The newest version that needs these ACLs.
    version_max: int = 1000
    version_min: int = 0


def batch(transactional=False):
    """One record without key and value."""
    producer = (5, 0, 0) if transactional else (-1, -1, -1)
    rest = struct.pack(">hiqqqhii", 0x10 if transactional else 0, 0, 1, 1, *producer, 1) + bytes([12, 0, 0, 0, 1, 1, 0])
    return struct.pack(">qiibI", 0, len(rest) + 9, -1, 2, crc32c(rest)) + rest


def produce(ids, name, **more):
    partitions = [{"records": batch(transactional="transactional_id" in more)}]
    return {"acks": 1, "timeout_ms": 30000, **more,
            "topic_data": [{"name": name, "topic_id": ids.get(name, SOME_ID), "partition_data": partitions}]}


def commit(ids, group, *names):
    return {"group_id": group,
            "topics": [{"name": name, "topic_id": ids[name], "partitions": [{"committed_offset": 1}]} for name in names]}


def new_topic(name, **more):
    return {"topics": [{"name": name, "num_partitions": 1, "replication_factor": 1}], "timeout_ms": 30000, **more}


def envelope(user, request):
    principal = b"\0\0\x05User" + raw_client.varint(len(user) + 1) + user.encode() + b"\0\0"
    return {"request_data": raw_client.request_frame("CreateTopics", 7, request), "request_principal": principal,
            "client_host_address": bytes([127, 0, 0, 1])}


def data_cases(ids):
    def fetch(name, **more):
        partitions = [{"current_leader_epoch": 0, "partition_max_bytes": 1000}]
        return {"topics": [{"topic": name, "topic_id": ids.get(name, SOME_ID), "partitions": partitions}], **more}

    def metadata(topics, **more):
        return {"topics": topics, "allow_auto_topic_creation": False, "include_topic_authorized_operations": True,
                "include_cluster_authorized_operations": True, **more}

    epochs = {"topics": [{"topic": "t", "partitions": [{}]}]}
    created_later = "Kafka responds before the topic is created"
    return [
        Case("Produce", produce(ids, "t"), ("Write Topic t",)),
        Case("Produce", produce(ids, "missing")),
        Case("Produce", produce(ids, "t", transactional_id="x"), ("Write Topic t", "Write TransactionalId x")),
        Case("Fetch", fetch("t"), ("Read Topic t",), on=("broker",)),
        Case("Fetch", fetch("missing"), on=("broker",)),
        Case("Fetch", fetch("t", replica_id=2, replica_state={"replica_id": 2}), ("ClusterAction Cluster",),
             on=("broker",)),
        Case("ListOffsets", {"replica_id": -1, "topics": [{"name": "t", "partitions": [{"timestamp": -1}]}]},
             ("Describe Topic t",)),
        Case("Metadata", metadata([{"name": "t"}]), ("Read Topic t",), fields=("name",)),
        Case("Metadata", metadata([{"name": "missing"}]), ("Describe Topic missing",)),
        Case("Metadata", metadata([{"name": "", "topic_id": ids["t"]}]), ("Describe Topic t",), fields=("name",)),
        Case("Metadata", metadata(None), ("Write Topic t",), fields=("name",)),
        Case("Metadata", metadata([{"name": "auto"}], allow_auto_topic_creation=True),
             ("Describe Topic auto", "Create Topic auto"), differs=created_later),
        Case("Metadata", metadata([{"name": "auto2"}], allow_auto_topic_creation=True),
             ("Describe Topic auto2", "Create Cluster"), differs=created_later),
        Case("DescribeTopicPartitions", {"topics": [{"name": "t"}]}, ("Describe Topic t",), fields=("name",)),
        Case("DescribeTopicPartitions", {}, ("Alter Topic t",), fields=("name",)),
        Case("DeleteRecords", {"topics": [{"name": "t", "partitions": [{}]}], "timeout_ms": 30000}, ("Delete Topic t",)),
        Case("InitProducerId", {"transactional_id": None}, ("IdempotentWrite Cluster",)),
        Case("InitProducerId", {"transactional_id": None}, ("Write Topic t",)),
        Case("InitProducerId", {"transactional_id": "x", "transaction_timeout_ms": 1000}, ("Write TransactionalId x",)),
        Case("OffsetForLeaderEpoch", epochs, ("Describe Topic t",)),
        Case("OffsetForLeaderEpoch", epochs, ("ClusterAction Cluster",)),
        Case("DescribeProducers", {"topics": [{"name": "t", "partition_indexes": [0]}]}, ("Read Topic t",)),
        Case("FindCoordinator", {"key": "x", "key_type": 1, "coordinator_keys": ["x"]}, ("Describe TransactionalId x",)),
    ]


def group_cases(ids):
    def offsets(topics):
        by_id = topics and [{**topic, "topic_id": ids[topic["name"]]} for topic in topics]
        return {"group_id": "g", "topics": topics, "groups": [{"group_id": "g", "topics": by_id}]}

    member = {"group_id": "g", "member_id": "gone"}
    return [
        Case("FindCoordinator", {"key": "g", "coordinator_keys": ["g"]}, ("Describe Group g",)),
        Case("OffsetCommit", commit(ids, "g", "t"), ("Read Group g", "Read Topic t")),
        Case("OffsetFetch", offsets([{"name": "t", "partition_indexes": [0]}]), ("Describe Group g", "Describe Topic t"),
             fields=("committed_offset",)),
        Case("OffsetFetch", offsets(None), ("Describe Group g", "Describe Topic t"), fields=("committed_offset",)),
        Case("JoinGroup", {"group_id": "joined", "session_timeout_ms": 30000, "protocol_type": "consumer",
                           "protocols": [{"name": "range"}]}, ("Read Group joined",)),
        Case("Heartbeat", member, ("Read Group g",)),
        Case("LeaveGroup", {**member, "members": [{"member_id": "gone"}]}, ("Read Group g",)),
        Case("SyncGroup", {**member, "protocol_type": "consumer", "protocol_name": "range"}, ("Read Group g",)),
        Case("DescribeGroups", {"groups": ["g"], "include_authorized_operations": True}, ("Read Group g",)),
        Case("ConsumerGroupHeartbeat", {"group_id": "modern", "member_id": "member", "rebalance_timeout_ms": 30000,
                                        "subscribed_topic_names": ["t"], "topic_partitions": [], "instance_id": None,
                                        "rack_id": None, "server_assignor": None, "subscribed_topic_regex": None},
             ("Read Group modern", "Describe Topic t")),
        Case("ConsumerGroupDescribe", {"group_ids": ["g"], "include_authorized_operations": True}, ("Describe Group g",)),
        Case("ListGroups", {}, ("Describe Group g",), fields=("group_id",)),
        Case("ListGroups", {}, ("Describe Cluster",), fields=("group_id",)),
        Case("OffsetDelete", {"group_id": "trimmed", "topics": [{"name": "t", "partitions": [{}]}]},
             ("Delete Group trimmed", "Read Topic t")),
        Case("DeleteGroups", {"groups_names": ["doomed"]}, ("Delete Group doomed",)),
    ]


def share_cases(ids):
    """The group "queue" has an offset for "t", and no members."""
    session = {"group_id": "queue", "member_id": "AAAAAAAAAAAAAAAAAAAAAQ"}
    by_id = [{"topic_id": ids["t"], "partitions": [{}]}]
    named = {"group_id": "queue", "topics": [{"topic_name": "t", "partitions": [0]}]}
    states = ("InitializeShareGroupState", "ReadShareGroupState", "WriteShareGroupState", "ReadShareGroupStateSummary",
              "DeleteShareGroupState")
    read, describe = ("Read Group queue", "Read Topic t"), ("Describe Group queue", "Describe Topic t")
    return [
        Case("ShareGroupHeartbeat", {**session, "group_id": "workers", "subscribed_topic_names": ["t"], "rack_id": None},
             ("Read Group workers", "Describe Topic t")),
        Case("ShareGroupDescribe", {"group_ids": ["queue"], "include_authorized_operations": True}, describe[:1]),
        Case("ShareFetch", {**session, "topics": by_id, "max_records": 1, "batch_size": 1}, read),
        Case("ShareAcknowledge", {**session, "member_id": "AAAAAAAAAAAAAAAAAAAAAg", "share_session_epoch": 1}, read[:1]),
        Case("DescribeShareGroupOffsets", {"groups": [named]}, describe),
        Case("DescribeShareGroupOffsets", {"groups": [{**named, "topics": None}]}, describe, fields=("topic_name",)),
        Case("AlterShareGroupOffsets", SHARE_OFFSETS, read),
        Case("DeleteShareGroupOffsets", {"group_id": "queue", "topics": [{"topic_name": "t"}]},
             ("Delete Group queue", "Read Topic t")),
        Case("FindCoordinator", {"key_type": 2, "key": "", "coordinator_keys": ["queue:AAAAAAAAAAAAAAAAAAAAAg:0"]},
             ("ClusterAction Cluster",), version_min=6),
        *(Case(api, {"group_id": "stored", "topics": by_id}, ("ClusterAction Cluster",)) for api in states),
    ]


def streams_cases() -> list[Case]:
    subtopology = {"subtopology_id": "0", "source_topics": ["t"]}
    join = {"group_id": "application", "member_id": "thread", "rebalance_timeout_ms": 1000, "process_id": "process",
            "topology": {"subtopologies": [subtopology]}, "active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
    return [
        Case("StreamsGroupHeartbeat", join, ("Read Group application", "Describe Topic t")),
        Case("StreamsGroupDescribe", {"group_ids": ["g"]}, ("Describe Group g",)),
    ]


def transaction_cases() -> list[Case]:
    """The id "known" has no transaction, and another producer id than these requests."""
    producer = {"transactional_id": "known", "producer_id": 1 << 40}
    topics = [{"name": "t", "partitions": [0]}]
    add = {**{f"v3_and_below_{name}": value for name, value in producer.items()}, "v3_and_below_topics": topics,
           "transactions": [{**producer, "topics": topics}]}
    markers = {"markers": [{"producer_id": 1 << 40, "topics": [{"name": "hidden", "partition_indexes": [0]}]}]}
    write, describe = "Write TransactionalId known", "Describe TransactionalId known"
    return [
        Case("AddPartitionsToTxn", add, ("ClusterAction Cluster",)),
        Case("AddPartitionsToTxn", add, (write, "Write Topic t"), version_max=3),
        Case("AddOffsetsToTxn", {**producer, "group_id": "g"}, (write, "Read Group g")),
        Case("EndTxn", producer, (write,)),
        Case("TxnOffsetCommit", {**producer, "group_id": "g", "topics": [{"name": "t", "partitions": [{}]}]},
             (write, "Read Group g", "Read Topic t")),
        Case("WriteTxnMarkers", markers, ("ClusterAction Cluster",)),
        Case("WriteTxnMarkers", markers, ("Alter Cluster",)),
        Case("DescribeTransactions", {"transactional_ids": ["known"]}, (describe,), fields=("transaction_state",)),
        Case("ListTransactions", {"transactional_id_pattern": None}, (describe,), fields=("transactional_id",)),
    ]


def config_cases():
    out = []
    for kind, name, key, resource in ((2, "t", "retention.ms", "Topic t"), (4, "", "log.retention.ms", "Cluster"),
                                      (32, "g", "consumer.session.timeout.ms", "Group g"),
                                      (16, "metrics", "interval.ms", "Cluster")):
        named = {"resource_type": kind, "resource_name": name}
        change = {"resources": [{**named, "configs": [{"name": key, "value": "50000"}]}], "validate_only": True}
        out += [Case("DescribeConfigs", {"resources": [named]}, (f"DescribeConfigs {resource}",)),
                Case("IncrementalAlterConfigs", change, (f"AlterConfigs {resource}",)),
                Case("AlterConfigs", change, (f"AlterConfigs {resource}",))]
    logger = {"resource_type": 8, "resource_name": "1"}
    level = {"resources": [{**logger, "configs": [{"name": "root", "value": "WARN"}]}], "validate_only": True}
    return out + [
        Case("DescribeConfigs", {"resources": [logger]}, ("DescribeConfigs Cluster",)),
        Case("IncrementalAlterConfigs", level, ("AlterConfigs Cluster",), on=("broker",)),
        Case("IncrementalAlterConfigs", level, ("ClusterAction Cluster",), on=("controller",)),
        Case("ListConfigResources", {}, ("DescribeConfigs Cluster",)),
    ]


def admin_cases(ids):
    def delete(name):
        return {"topic_names": [name], "topics": [{"name": name}], "timeout_ms": 30000}

    acl = {"resource_type": 2, "resource_name": "other", "principal": "User:other", "host": "*", "operation": 3,
           "permission_type": 3}
    acls = {"resource_type_filter": 1, "resource_name_filter": None, "pattern_type_filter": 1, "host_filter": None,
            "principal_filter": "User:none", "operation": 1, "permission_type": 1}
    quota = {"entity": [{"entity_type": "user", "entity_name": "other"}],
             "ops": [{"key": "producer_byte_rate", "value": 9}]}
    alter, describe = ("Alter Cluster",), ("Describe Cluster",)
    return [
        Case("ApiVersions", {"client_software_name": "raw", "client_software_version": "1"}),
        Case("CreateTopics", new_topic("new", validate_only=True), ("Create Topic new", "DescribeConfigs Topic new"),
             fields=("num_partitions",)),
        Case("CreateTopics", new_topic("new", validate_only=True), ("Create Cluster",)),
        Case("CreatePartitions", {"topics": [{"name": "t", "count": 2, "assignments": None}], "validate_only": True,
                                  "timeout_ms": 30000}, ("Alter Topic t",)),
        Case("DeleteTopics", delete("missing"), ("Describe Topic missing",)),
        Case("DeleteTopics", delete("missing"), ("Delete Cluster",)),
        Case("DeleteTopics", delete("doomed"), ("Delete Topic doomed",), on=("broker",)),
        Case("DeleteTopics", {"topics": [{"name": None, "topic_id": ids["doomed-by-id"]}], "timeout_ms": 30000},
             ("Delete Topic doomed-by-id",), on=("broker",), fields=("name",)),
        Case("DescribeAcls", acls, describe),
        Case("CreateAcls", {"creations": [acl, {**acl, "resource_name": ""}, {**acl, "principal": "other"}]}, alter),
        Case("DeleteAcls", {"filters": [acls]}, alter),
        Case("DescribeClientQuotas", {}, ("DescribeConfigs Cluster",)),
        Case("AlterClientQuotas", {"entries": [quota], "validate_only": True}, ("AlterConfigs Cluster",)),
        Case("DescribeUserScramCredentials", {"users": [{"name": "other"}]}, describe),
        Case("AlterUserScramCredentials", {"deletions": [{"name": "other", "mechanism": 1}]}, alter),
        Case("DescribeLogDirs", {"topics": None}, describe),
        Case("AlterReplicaLogDirs", {"dirs": [{"path": "/missing", "topics": [{"name": "t", "partitions": [0]}]}]}, alter),
        Case("ElectLeaders", {"topic_partitions": [{"topic": "t", "partitions": [0]}]}, alter),
        Case("AlterPartitionReassignments", {"topics": [{"name": "t", "partitions": [{}]}]}, alter),
        Case("ListPartitionReassignments", {"topics": None}, describe),
        Case("DescribeCluster", {"include_cluster_authorized_operations": True}, alter, on=("broker",)),
        Case("DescribeCluster", {"endpoint_type": 2}, alter, on=("controller",)),
        Case("DescribeQuorum", {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{}]}]}, describe),
        Case("UpdateFeatures", {"feature_updates": [{"feature": "unknown", "max_version_level": 1}]}, alter),
        Case("CreateDelegationToken", {"owner_principal_type": None, "owner_principal_name": None, "max_lifetime_ms": -1}),
        Case("RenewDelegationToken", {"hmac": SOME_ID}),
        Case("ExpireDelegationToken", {"hmac": SOME_ID}),
        Case("DescribeDelegationToken", {"owners": None}),
        Case("UnregisterBroker", {"broker_id": 7}, alter),
        Case("AddRaftVoter", {"cluster_id": OTHER_CLUSTER, "voter_id": 7}, alter),
        Case("RemoveRaftVoter", {"cluster_id": OTHER_CLUSTER, "voter_id": 7}, alter),
    ]


def node_cases():
    """Requests between nodes. They name another cluster or an unknown broker, so that they change nothing."""
    requests = {
        **{api: {"cluster_id": OTHER_CLUSTER} for api in ("Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "UpdateRaftVoter")},
        **{api: {"broker_id": 7} for api in ("BrokerHeartbeat", "AllocateProducerIds", "AssignReplicasToDirs")},
        "AlterPartition": {"broker_id": 7, "topics": [{"topic_id": SOME_ID, "partitions": [{}]}]},
        "FetchSnapshot": {"cluster_id": OTHER_CLUSTER, "topics": [{"name": "__cluster_metadata", "partitions": [{}]}]},
        "Fetch": {"cluster_id": OTHER_CLUSTER},
        "BrokerRegistration": {"broker_id": 7, "cluster_id": OTHER_CLUSTER},
        "ControllerRegistration": {"controller_id": 7, "incarnation_id": SOME_ID},
        "Envelope": envelope("nobody", new_topic("new", validate_only=True)),
    }
    return [Case(api, request, ("ClusterAction Cluster",), on=("controller",)) for api, request in requests.items()]


def all_cases(ids):
    """`ids`: the ids of TOPICS by name."""
    return (data_cases(ids) + group_cases(ids) + share_cases(ids) + streams_cases() + transaction_cases() + config_cases()
            + admin_cases(ids) + node_cases())
