#include "admin/console/scan.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

namespace moldau::console {
namespace {

struct stored_record {
  std::int64_t timestamp_ms = 0;
  std::string value;
};
using stored_logs = std::map<partition_id, std::map<std::int64_t, stored_record>>;
using offset_lists = std::map<partition_id, std::vector<std::int64_t>>;

range_reader reader_of(const stored_logs& logs) {
  return [&logs](offset_ranges& ranges, const range_handlers& handlers) -> result<void> {
    for (auto& [id, range] : ranges) {
      const auto& log = logs.at(id);
      for (auto at = log.lower_bound(range.next); at != log.end() && at->first < range.stop; ++at) {
        if (handlers.should_stop()) return {};
        range.next = at->first + 1;
        const record_view record{
            .offset = offset(at->first), .timestamp_ms = at->second.timestamp_ms, .value = as_bytes(at->second.value)};
        if (!handlers.on_record(id, record)) range.stop = range.next;
      }
      range.next = range.stop;
    }
    return {};
  };
}

scanned_partitions at_an_end(const stored_logs& logs, bool is_at_start) {
  scanned_partitions out;
  for (const auto& [id, log] : logs) {
    const std::int64_t end = log.empty() ? 0 : log.rbegin()->first + 2;
    out[id] = {.start_offset = 0, .end_offset = end, .from = is_at_start ? 0 : end, .to = is_at_start ? 0 : end};
  }
  return out;
}

TEST(Scan, PagesReturnEveryMatchOnceInBothDirections) {
  for (unsigned seed = 0; seed < 60; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const std::string filter = seed % 3 == 0 ? "" : "NEEDLE";
    stored_logs logs;
    offset_lists expected;
    for (int number = static_cast<int>(random() % 4); number >= 0; --number) {
      auto& log = logs[partition_id(number)];
      std::int64_t at = 0;
      for (auto left = random() % 40; left > 0; --left) {
        at += random() % 10 == 0 ? 1'000'000'000 : 1;
        const bool matches = random() % 4 == 0;
        log[at] = {static_cast<std::int64_t>(random() % 100), matches ? "a needle" : std::string(random() % 50, 'x')};
        if (matches || filter.empty()) expected[partition_id(number)].push_back(at);
      }
    }
    const scan_limits limits{.matches = 1 + random() % 8,
                             .records = 1 + random() % 30,
                             .bytes = 1 + random() % 600,
                             .kept_bytes = 1 + random() % 4000};
    for (const bool is_forwards : {true, false}) {
      scanned_partitions partitions = at_an_end(logs, is_forwards);
      record_decoder decoder({.filter = filter}, std::nullopt);
      offset_lists found;
      std::string stopped;
      std::size_t scanned = 0;
      for (int pages = 0; stopped != "end"; ++pages) {
        ASSERT_LT(pages, 1000);
        auto page =
            (is_forwards ? scan_forwards : scan_backwards)(partitions, reader_of(logs), decoder, limits).value();
        ASSERT_LE(page.records.size(), limits.matches);
        ASSERT_LE(page.scanned, 2 * limits.records);
        scanned += page.scanned;
        if (!is_forwards) std::ranges::reverse(page.records);
        for (const shown_record& record : page.records) {
          auto& list = found[record.partition];
          list.insert(is_forwards ? list.end() : list.begin(), record.offset);
        }
        for (auto& [id, partition] : partitions)
          partition.from = partition.to = is_forwards ? partition.to : partition.from;
        stopped = page.stopped;
      }
      std::size_t stored = 0;
      for (const auto& [id, log] : logs) stored += log.size();
      EXPECT_EQ(scanned, stored);
      EXPECT_EQ(found, expected) << (is_forwards ? "forwards" : "backwards");
    }
  }
}

TEST(Scan, MergesPartitionsByTimestampAndSaysWhyItStopped) {
  stored_logs logs;
  for (std::int64_t i = 0; i < 100; ++i) {
    logs[partition_id(0)][i] = {2 * i + 100, "v"};
    logs[partition_id(1)][i] = {2 * i + 101, "v"};
    logs[partition_id(2)][i] = {i, "v"};
  }
  const auto scan = [&](bool is_forwards, const std::string& filter, const scan_limits& limits) {
    scanned_partitions partitions = at_an_end(logs, is_forwards);
    record_decoder decoder({.filter = filter}, std::nullopt);
    const auto page =
        (is_forwards ? scan_forwards : scan_backwards)(partitions, reader_of(logs), decoder, limits).value();
    std::string out = page.stopped;
    for (const shown_record& record : page.records) out += " " + std::to_string(record.timestamp_ms);
    return out;
  };
  EXPECT_EQ(scan(false, "", {.matches = 5}), "limit 295 296 297 298 299");
  EXPECT_EQ(scan(true, "", {.matches = 3}), "limit 0 1 2");
  for (const bool is_forwards : {true, false}) {
    EXPECT_EQ(scan(is_forwards, "absent", {}), "end");
    EXPECT_EQ(scan(is_forwards, "absent", {.records = 50}), "scan_limit");
    EXPECT_EQ(scan(is_forwards, "absent", {.bytes = 50}), "scan_limit");
    EXPECT_EQ(scan(is_forwards, "absent", {.is_late = [] { return true; }}), "time_limit");
  }
}

TEST(Decoder, NeverAltersBytesOrCutsACharacter) {
  record_decoder decoder({.text_bytes_max = 8}, std::nullopt);
  const auto shown = [&](std::string_view bytes) {
    const shown_field field = decoder.decode({}, {.value = as_bytes(bytes)}).value().value.value();
    return std::string(field.format) + " " + field.text + (field.is_truncated ? "..." : "");
  };
  EXPECT_EQ(shown(""), "text ");
  EXPECT_EQ(shown("[1, 2]"), "json [1, 2]");
  EXPECT_EQ(shown("[1, 2"), "text [1, 2");
  EXPECT_EQ(shown("1234567\xc3\xa9"), "text 1234567...");
  EXPECT_EQ(shown("a\xff"), "hex 61ff");
  EXPECT_EQ(shown(std::string_view("\0\0\0\0\1", 5)), "hex 00000000...");
}

TEST(RecordDecoder, FindsTextAsThePagesShowIt) {
  const auto finds = [](std::string filter, std::string_view value) {
    record_decoder decoder({.filter = std::move(filter)}, std::nullopt);
    return decoder.decode(partition_id(0), {.value = as_bytes(value)}).has_value();
  };
  const std::string_view order = R"({"status":"failed", "tags":[1,2],"note":"M\u00fcller said \"no\", C:\\tmp"})";
  for (const char* const filter : {R"("status": "failed")", R"(  "status": "FAILED",)", R"(tus": "fail)",
                                   R"("tags": [)", R"("note": "Müller said)", R"(said "no", C:\tmp)", R"(M\u00fc)"}) {
    EXPECT_TRUE(finds(filter, order)) << filter;
  }
  for (const char* const filter : {R"("status": "paid")", "fail ed", " ailed", "Müllersaid"})
    EXPECT_FALSE(finds(filter, order)) << filter;
  EXPECT_FALSE(finds("a: b", "a:b"));
  EXPECT_FALSE(finds("x", R"({"a":"\)"));
  // A long value is searched in parts of 64 KiB.
  EXPECT_TRUE(finds("needle", std::string((64 << 10) - 3, 'x') + "needle"));
  EXPECT_TRUE(finds("0ffee", std::string((64 << 10) - 1, '\0') + "\xff\xee"));
}

TEST(RecordDecoder, ShowsAndSearchesCommittedOffsets) {
  using namespace std::string_view_literals;
  record_decoder decoder({.filter = R"("committed_offset": 42)", .topic = "__consumer_offsets"}, std::nullopt);
  const auto shown =
      decoder.decode(partition_id(0), {.key = as_bytes("\0\1\0\1g\0\1t\0\0\0\2"sv),
                                       .value = as_bytes("\0\3\0\0\0\0\0\0\0*\0\0\0\7\0\0\0\0\0\0\0\0\3\xe8"sv)});
  ASSERT_TRUE(shown);
  EXPECT_EQ(shown->key->row, R"({"type":"offset_commit","group_id":"g","topic":"t","partition":2})");
  EXPECT_THAT(shown->value->row.value_or(""), ::testing::HasSubstr(R"("commit_timestamp":"1970-01-01T00:00:01Z")"));
}

}  // namespace
}  // namespace moldau::console
