"""Stream processing on Kafka topics: the DSL of Kafka Streams, on moldau's native engine.

    import moldau.streams as ms

    flow = ms.Builder()
    words = flow.stream("lines", value=ms.TEXT).flat_map_values(str.split)
    words.group_by(str.lower).count("counts").to_stream().to("counts")
    ms.Application(flow, "word-count", "localhost:9092").run()

`TopologyDriver` runs the same topology in a test, without a broker.
"""

from ._application import Application, Metrics, RestoreProgress
from ._avro import Avro, SchemaRegistry
from ._builder import Builder
from ._driver import TopologyDriver
from ._errors import FailedRecord, OnError, OtherInstance, StreamsError, TryAgain, Unavailable
from ._fields import Condition, Field, field
from ._grouped import CogroupedStream, GroupedStream, GroupedTable
from ._options import (JoinWindows, Store, Suppression, Windows, hopping, sessions, sliding, tumbling, unlimited,
                       until_time_limit, until_window_closes, within)
from ._processors import Context, KeyValueStore, Processor, Punctuation, VersionedStore
from ._queries import PartitionHosts, StoreReader
from ._records import Record, RecordDetails, Windowed
from ._rows import ROWS, Rows
from ._serdes import BYTES, FLOAT64, INT64, JSON, TEXT, Custom, Json, Serde
from ._stream import OTHERWISE, Stream
from ._support import DELETE
from ._table import GlobalTable, Table

__all__ = [
    "BYTES", "DELETE", "FLOAT64", "INT64", "JSON", "OTHERWISE", "ROWS", "TEXT", "Application", "Avro", "Builder",
    "CogroupedStream", "Condition", "Context", "Custom", "FailedRecord", "Field", "GlobalTable", "GroupedStream",
    "GroupedTable", "JoinWindows", "Json", "KeyValueStore", "Metrics", "OnError", "OtherInstance", "PartitionHosts",
    "Processor", "Punctuation", "Record", "RecordDetails", "RestoreProgress", "Rows", "SchemaRegistry", "Serde", "Store",
    "StoreReader", "Stream", "StreamsError", "Suppression", "Table", "TopologyDriver", "TryAgain", "Unavailable",
    "VersionedStore", "Windowed", "Windows", "field", "hopping", "sessions", "sliding", "tumbling", "unlimited",
    "until_time_limit", "until_window_closes", "within",
]
