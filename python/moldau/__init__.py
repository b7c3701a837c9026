"""Real Kafka clusters for tests, run by the moldau program in this package.

    with moldau.Cluster(nodes=3) as cluster:
        cluster.create_topic("orders", partitions=6)
        producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap_servers})

Under pytest, the fixture `moldau_cluster` gives each test its own cluster. `moldau.streams` processes streams.
"""

from typing import TYPE_CHECKING

__all__ = ["Cluster", "ClusterError", "Node"]

if TYPE_CHECKING:
    from ._cluster import Cluster, Node
    from ._server import ClusterError
else:
    # Import on first use: the command `moldau` passes through this module at every start.
    def __getattr__(name: str) -> object:
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from . import _cluster
        return getattr(_cluster, name)

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
