"""A share consumer that follows the commands of share_groups_test.py."""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

consumer, held = None, []
for line in sys.stdin:
    command, *words = line.split()
    result = "ok"
    if command == "open":
        consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": words[0],
                                  "share.acknowledgement.mode": "explicit"})
        consumer.subscribe([words[0]])
    elif command == "poll":
        while not (held := list(consumer.poll(0.2))):
            pass
        result = " ".join(f"{one.value().decode()}/{one.delivery_count()}" for one in held)
    else:
        for record, name in zip(held, words, strict=False):
            consumer.acknowledge(record, AcknowledgeType[name])
        result = next((str(error) for error in consumer.commit_sync(30).values() if error), "ok")
        if command == "close":
            consumer.close()
    print("result", result, flush=True)
