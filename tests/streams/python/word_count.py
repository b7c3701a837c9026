"""The exactly-once word count of test_kills.py: word_count.py SERVERS STATE_FOLDER"""

import sys

import moldau.streams as ms

flow = ms.Builder(value=ms.TEXT)
counts = flow.stream("lines").flat_map_values(str.split).group_by(str.lower).count("counts")
counts.to_stream().to("counts", value=ms.JSON)
ms.Application(flow, "count", sys.argv[1], state_dir=sys.argv[2], guarantee="exactly_once", standby_replicas=1,
               properties={"heartbeat.interval.ms": 500, "session.timeout.ms": 6000}).run()
