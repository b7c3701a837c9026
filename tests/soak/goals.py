"""The size of each long check, and the folders that it is about.

The goals keep each part of `./dev release` within an hour on two cores, once its programs are built. They favour storage,
replication, transactions and tiering. Seconds are estimates for such a machine; `./dev release --list` adds them up.
"""

from typing import NamedTuple


class Goal(NamedTuple):
    # For one seed or run.
    seconds: float
    # The check's subject: with --since, only a change to these folders repeats it.
    about: str = ""
    count: int = 1


STORAGE = "src/server/storage src/server/replica"
REPLICATION = ("src/server/replica src/server/broker/replication src/server/raft src/server/metadata "
               "src/server/broker/quorum")
TRANSACTIONS = "src/server/storage src/server/coord src/server/broker/transactions src/client/transactions"
TIERING = "src/server/tiering src/core/object_store src/server/storage"

SEEDS = {
    "storm": Goal(0.33, f"{STORAGE} src/server/broker", 3000),
    "power_cuts": Goal(0.13, STORAGE, 3000),
    "kills": Goal(0.27, STORAGE, 2000),
    "failing_disk": Goal(0.2, STORAGE, 3000),
    "unflushed": Goal(0.25, STORAGE, 1500),
    "trims": Goal(0.04, STORAGE, 2000),
    "compaction": Goal(0.04, STORAGE, 3000),
    "disks": Goal(1.16, f"src/server/storage src/server/balance {REPLICATION}", 500),
    "overload": Goal(1.0, f"src/server/storage {REPLICATION} src/server/broker/handlers", 300),
    "handovers": Goal(1.0, f"src/server/metadata {REPLICATION} src/server/broker/handlers", 300),
    "three_brokers": Goal(0.2, REPLICATION, 2000),
    "five_brokers": Goal(0.3, REPLICATION, 1500),
    "absences": Goal(0.21, f"src/server/storage {REPLICATION}", 1500),
    "operations": Goal(0.43, REPLICATION, 1000),
    "rollbacks": Goal(0.22, f"src/server/storage src/server/tiering {REPLICATION}", 1500),
    "moves": Goal(0.56, f"src/server/balance {REPLICATION}", 750),
    "transactions": Goal(0.37, TRANSACTIONS, 3000),
    "tiering": Goal(0.58, TIERING, 2000),
    "backups": Goal(0.37, "src/admin/backup src/admin/copy src/core/object_store", 500),
    "mirrors": Goal(1.0, "src/admin/mirror src/admin/backup src/admin/copy", 500),
    "shares": Goal(0.27, "src/server/coord/share src/server/broker/share src/client/share", 1000),
    "share_turns": Goal(0.15, "src/server/coord/share src/server/broker/share src/server/broker/handlers "
                              "src/client/share", 500),
    "share_defaults": Goal(0.6, "src/server/coord/share src/server/broker/share", 300),
    "calm": Goal(0.09, "src/server/broker", 200),
    "three_calm": Goal(0.07, REPLICATION, 200),
    "network": Goal(0.4, "src/server/broker src/core/peer", 400),
    "groups": Goal(0.05, "src/server/coord", 1000),
    "client_calm": Goal(0.04, "src/client", 200),
    "client_changes": Goal(0.12, "src/client", 500),
    "client_kills": Goal(0.15, "src/client", 500),
    "client_network": Goal(0.14, "src/client", 500),
    "client_storm": Goal(0.11, "src/client", 1000),
    "streams": Goal(2.4, "src/streams include/moldau/streams", 200),
    "timed_topologies": Goal(0.39, "src/streams include/moldau/streams", 2000),
}
# Seeds beyond a scenario's count that have found a fault.
REGRESSION_SEEDS = {"failing_disk": [5082, 5326, 5451], "operations": [5703, 5780]}

KILLS = Goal(2, f"{STORAGE} tests/broker/faults", 100)
LONG_RUN_SECONDS = 3600
LONG_RUN_ABOUT = ("src/server/broker src/client src/connect src/server/coord src/server/raft src/server/replica "
                  "src/server/storage src/streams tests/soak/long_run")
SUITE_TEST_SECONDS = 30
SUITES_ABOUT = "src/server/broker src/server/coord tests/interop/franz tests/interop/librdkafka tests/soak/client_suites.py"

# Processor seconds for each fuzz target. The long ones read logs, metadata, replicated requests and three schema languages.
FUZZ_SECONDS, LONG_FUZZ_SECONDS = 60, 180
LONG_FUZZ = ("checkpoints", "frame", "groups", "indexes", "metadata", "quorum", "records", "schemas", "segments")

THREADED_SECONDS = 80
PLATFORMS_ABOUT = "cmake dev packaging pyproject.toml python tests/platforms tools/compile tools/conda tools/packages"
# Each tests/platforms/test_*.py by its part. `packaging` belongs to `./dev release`, and `platforms` to `./dev soak`.
PLATFORM_SECONDS = {
    "packaging": {"portable": 300, "wheel": 120, "pip": 200, "systemd": 300, "image_runc": 900, "podman": 120,
                  "chart_values": 30},
    "platforms": {"debian13": 400, "without_root": 3000, "arm64": 1100, "kubernetes": 1000, "kubernetes_rollouts": 1400},
}

CI_SECONDS = 1600
# `./dev test all PART`. A part is also about its own folders in cmake/tests.cmake, and its own fuzz targets.
EVERY_PART_ABOUT = "CMakeLists.txt CMakePresets.json testing/python"
PARTS = {
    "common": Goal(60, "include/moldau/core schemas"),
    "broker": Goal(400),
    "cluster": Goal(360, "apps/moldau-sim"),
    "client": Goal(300, "include/moldau/client include/moldau/testing include/moldau_adapters docs/guide/examples "
                        "apps/moldau-sim examples tests/interop"),
    "streams": Goal(400, "include/moldau/streams include/moldau/streams_testing docs/guide/streams/examples examples"),
    "connect": Goal(1200, "include/moldau/connect src/sql/records"),
    "registry": Goal(60, "include/moldau/schema"),
    "console": Goal(150),
    "cli": Goal(2900, "apps/common apps/moldau src/admin/copy src/sql/records"),
    "tools": Goal(30, "dev tests/client/guide"),
    "kafka_suite": Goal(1000, "src/server/broker src/server/coord src/server/metadata src/server/raft "
                              "src/server/replica src/core/security src/server/storage tests/interop"),
    "packaging": Goal(600, "apps cmake examples include packaging tools README.md"),
    # With the builds of the released commits.
    "upgrade": Goal(3500, "connectors include python schemas src/admin/backup src/connect src/server/coord "
                          "src/admin/copy src/server/metadata src/admin/mirror src/server/raft src/server/registry "
                          "src/server/storage src/streams src/server/tiering"),
}
