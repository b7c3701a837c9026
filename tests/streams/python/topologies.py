"""The topologies that Kafka Streams has run, as tests/streams/comparison has them in Java and C++."""

from datetime import timedelta

import moldau.streams as ms


def millis(count):
    return timedelta(milliseconds=count)


def shown(value):
    return "null" if value is None else value


def tail(one, other):
    return (shown(one) + shown(other))[-8:]


def plus(one, other):
    return f"{shown(one)}+{shown(other)}"


def first_letter(value):
    return value[0] if value else None


def by_first_letter(value):
    return first_letter(value), value


def tail_or_delete(total, value):
    return ms.DELETE if shown(value).startswith("t") else tail(total, value)


def foreign_key(value):
    return None if value[0] == "t" else chr(ord("a") + ord(value[0]) - ord("p"))


def read(flow, topic="left"):
    return flow.stream(topic, nulls=True)


def grouped(flow, topic="left"):
    return read(flow, topic).group_by_key()


def by_letter(flow, topic="left"):
    return read(flow, topic).group_by(first_letter)


def both(left, right):
    return left.cogroup(tail).cogroup(right, lambda total, key, value: tail(total, plus(key, value)))


def cogrouped(flow):
    return both(grouped(flow), grouped(flow, "right"))


def versions(flow, topic, history_ms):
    return flow.table(topic, ms.Store(f"{topic}s", history=millis(history_ms)))


class FifthFinder(ms.Processor):
    def process(self, record):
        if record.key is not None:
            seen = self.context.store("seen")
            count = seen.get(record.key, 0) + 1
            seen.put(record.key, count)
            if count == 1 or count % 5 == 0:
                self.context.forward(record.key, f"{shown(record.value)}#{count}")


class Ticker(ms.Processor):
    def init(self):
        self.count = 0
        self.context.every(millis(100), lambda _: self.context.forward("tick", str(self.count)), clock="stream")

    def process(self, record):
        self.count += 1


class HistoryReader(ms.Processor):
    def process(self, record):
        if record.key is not None:
            history = self.context.versions("history")
            outcome = history.put(record.key, record.value, record.timestamp_ms)
            words = [{"too_old": "old", "out_of_order": "late", "latest": "latest"}[outcome]]
            for back_ms in (1, 70, 200):
                row = history.get(record.key, max(0, record.timestamp_ms - back_ms))
                words.append(f"{row.value}@{row.timestamp_ms}" if row else "-")
            self.context.forward(record.key, " ".join(words))


def branch(flow):
    conditions = {"short": lambda value: value is not None and len(value) < 3, "vowel": lambda key, _: key in ("a", "e"),
                  "rest": ms.OTHERWISE}
    for topic, stream in read(flow).branch_as("split-", conditions).items():
        stream.to(topic)


def process_with_store(flow):
    flow.add_store("seen", value=ms.INT64)
    return read(flow).process(FifthFinder, stores=["seen"])


def versioned_processor(flow):
    flow.add_store(ms.Store("history", history=millis(150)))
    return read(flow).process(HistoryReader, stores=["history"])


def merged_repartition_topics(flow):
    letters = read(flow).select_key(first_letter).group_by_key()
    letters.count("counts").to_stream().to("counts-out", value=ms.INT64)
    letters.reduce(tail, "reduced").to_stream().to("out")
    flow.optimize()


def versioned_filter_group(flow):
    kept = versions(flow, "left", 150).filter(lambda value: value[0] >= "r")
    kept.to_stream().to("kept")
    return kept.group_by(by_first_letter).count("counts")


NEAR = ms.within(millis(60), grace=millis(40))
HOPPING = ms.hopping(millis(90), millis(30), grace=millis(50))
SUMS = ms.Store("sums", retention=timedelta(hours=1))

# Each returns the stream or table for the topic "out", or None if it has written its own topics.
TOPOLOGIES = {
    **{each.__name__: each for each in (branch, process_with_store, versioned_processor, merged_repartition_topics,
                                        versioned_filter_group)},
    "filter": lambda flow: read(flow).filter(lambda value: value is not None and len(value) % 2 == 0),
    "map": lambda flow: read(flow).map(lambda key, value: (first_letter(value), plus(key, value))),
    "flat_map": lambda flow: read(flow).flat_map(lambda key, value: (
        (letter, ms.DELETE if key is None else key) for letter in value or "")),
    "merge": lambda flow: read(flow).map_values(lambda value: "L" + shown(value)).merge(
        read(flow, "right").map_values(lambda value: "R" + shown(value))),
    "repartition": lambda flow: read(flow).select_key(first_letter).repartition("again"),
    "punctuate_stream_time": lambda flow: read(flow).process(Ticker),
    "topic_per_record": lambda flow: flow.stream_matching("left|right", nulls=True).to_topic_of(
        lambda _, value, details: f"out-{details.topic}-{shown(first_letter(value))}-{details.timestamp_ms % 2}"),

    "count": lambda flow: grouped(flow).count("counts"),
    "reduce": lambda flow: grouped(flow).reduce(tail, "reduced"),
    "aggregate": lambda flow: grouped(flow).aggregate(0, lambda total, value: total + len(value), "lengths",
                                                      value=ms.INT64),
    "count_then_group_again": lambda flow: grouped(flow).count().group_by(
        lambda count: ("odd" if count % 2 else "even", count), value=ms.INT64).count("parity"),
    "table_filter_map": lambda flow: flow.table("left").filter(lambda value: len(value) > 1).map_values(
        lambda value: value + "!"),
    "table_group_count": lambda flow: flow.table("left").group_by(lambda value: (str(len(value)), value)).count(
        "by-length"),
    "to_table": lambda flow: read(flow).select_key(first_letter).to_table("table").map_values(
        len, "mapped", value=ms.INT64),

    "tumbling_aggregate_grace": lambda flow: grouped(flow).windowed(ms.tumbling(millis(100), grace=millis(150))).aggregate(
        "", tail, "agg"),
    "hopping_count": lambda flow: grouped(flow).windowed(ms.hopping(millis(100), millis(40), grace=millis(60))).count(
        "counts"),
    "sliding_count": lambda flow: grouped(flow).windowed(ms.sliding(millis(50))).count("counts"),
    "session_count": lambda flow: grouped(flow).windowed(ms.sessions(millis(40))).count("sessions"),
    "unlimited_count": lambda flow: grouped(flow).windowed(ms.unlimited(500)).count("counts"),
    "suppress_window_close": lambda flow: grouped(flow).windowed(ms.tumbling(millis(100), grace=millis(50))).count(
        "counts").suppress(ms.until_window_closes()),
    "final_tumbling": lambda flow: grouped(flow).windowed(ms.tumbling(millis(70))).emit_on_close().aggregate(
        "", tail_or_delete, SUMS),
    "final_hopping": lambda flow: by_letter(flow).windowed(HOPPING).emit_on_close().reduce(tail, SUMS),
    "final_sliding": lambda flow: grouped(flow).windowed(
        ms.sliding(millis(60), grace=millis(40))).emit_on_close().aggregate("", tail, SUMS),
    "final_sessions": lambda flow: grouped(flow).windowed(
        ms.sessions(millis(40), grace=millis(400))).emit_on_close().aggregate("", tail, SUMS, merge=tail),

    "cogroup_regrouped": lambda flow: cogrouped(flow).aggregate("", ms.Store("sums", step="both")).group_by(
        by_first_letter).count("counts"),
    "cogroup_unnamed": lambda flow: both(grouped(flow), by_letter(flow, "right")).cogroup(
        grouped(flow, "third"), tail_or_delete).aggregate(""),
    "cogroup_rekeyed": lambda flow: both(by_letter(flow), by_letter(flow, "right")).aggregate("", "sums"),
    "cogroup_hopping": lambda flow: cogrouped(flow).windowed(HOPPING).aggregate("", SUMS).suppress(
        ms.until_window_closes()),
    "cogroup_sliding": lambda flow: cogrouped(flow).windowed(ms.sliding(millis(60), grace=millis(20))).aggregate("", SUMS),
    "cogroup_sessions": lambda flow: cogrouped(flow).windowed(ms.sessions(millis(30), grace=millis(20))).aggregate(
        "", SUMS, merge=tail),
    "cogroup_unlimited": lambda flow: cogrouped(flow).windowed(ms.unlimited(500)).aggregate("", "sums"),

    "stream_join_inner": lambda flow: read(flow).join(read(flow, "right"), plus, NEAR),
    "stream_join_left": lambda flow: read(flow).left_join(read(flow, "right"), plus, NEAR),
    "stream_join_outer": lambda flow: read(flow).outer_join(read(flow, "right"), plus, NEAR),
    "stream_table_join": lambda flow: read(flow).join(flow.table("right"), plus),
    "stream_table_left_join": lambda flow: read(flow).left_join(flow.table("right", "table"), plus),
    "stream_global_table_join": lambda flow: read(flow).join(flow.global_table("right", "global"), plus, on=first_letter),
    "table_join_inner": lambda flow: flow.table("left").join(flow.table("right"), plus),
    "table_join_left": lambda flow: flow.table("left").left_join(flow.table("right"), plus, "joined"),
    "table_join_outer": lambda flow: flow.table("left").outer_join(flow.table("right"), plus, "joined"),

    "foreign_key_inner": lambda flow: flow.table("left").join(flow.table("right"), plus, on=foreign_key),
    "foreign_key_left": lambda flow: flow.table("left").map_values(lambda value: value * 9).left_join(
        flow.table("right"), plus, ms.Store("joined", step="link"), on=foreign_key),
    "foreign_key_then_group": lambda flow: flow.table("left").join(
        flow.table("right").filter(lambda value: value[0] != "p"), plus, on=foreign_key).group_by(by_first_letter).count(
        "counts"),
    "foreign_key_versioned": lambda flow: versions(flow, "left", 150).join(versions(flow, "right", 150), plus,
                                                                           on=foreign_key),

    "versioned_stream_join": lambda flow: read(flow).left_join(
        versions(flow, "right", 100).filter(lambda value: value[0] != "p").map_values(lambda value: value + "!"), plus),
    "versioned_grace_join": lambda flow: read(flow).join(versions(flow, "right", 600), plus, grace=millis(50)),
    "versioned_grace_left_join": lambda flow: read(flow).select_key(first_letter).filter(
        lambda key, _: key is not None).left_join(
        read(flow, "right").select_key(first_letter).to_table(ms.Store("rights", history=millis(100))), plus,
        grace=millis(100), name="wait"),
    "versioned_table_join": lambda flow: versions(flow, "left", 150).join(versions(flow, "right", 150), plus),
    "versioned_table_outer_join": lambda flow: versions(flow, "left", 150).outer_join(
        flow.table("right"), plus, ms.Store("joined", history=millis(100))),
    "versioned_aggregate": lambda flow: grouped(flow).aggregate("", tail_or_delete, ms.Store("sums", history=millis(100))),
}
