// The check of a log's history, on seeded random logs in memory.
#include "admin/copy/log/history.hpp"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>

#include "admin/copy/session.hpp"
#include "core/wire/batch_builder.hpp"

namespace moldau::copy {
namespace {

/// Keys and values by offset. An empty value stands for a tombstone.
using keyed_records = std::map<std::int64_t, std::pair<std::string, std::string>>;

constexpr std::int64_t copied_end = 20;
constexpr std::int64_t source_end = 24;

class memory_log final : public log_reader {
 public:
  memory_log(keyed_records records, std::int64_t end)
      : log_reader({"table", partition_id(0)}), records_(std::move(records)), end_(end) {}

  rt::task<result<offset>> find_start() override { co_return offset(0); }
  rt::task<result<offset>> find_end() override { co_return end_; }
  rt::task<result<fetched_batches>> fetch(offset from, offset) override {
    fetched_batches out{.bytes = empty_batch_at(end_ - 1), .readable_end = end_};
    const auto next = records_.lower_bound(from.value());
    if (next == records_.end()) co_return out;
    const auto& [key, value] = next->second;
    wire::batch_builder builder;
    builder.begin({.base_offset = offset(next->first)});
    MOLDAU_CO_TRY(builder.append(0, as_bytes(key), value.empty() ? std::nullopt : std::optional(as_bytes(value))));
    wire::codec_context codecs;
    MOLDAU_CO_TRY_ASSIGN(out.bytes, builder.finish(codecs));
    co_return out;
  }

 private:
  keyed_records records_;
  offset end_;
};

history_report check_logs(keyed_records source, keyed_records copy, gaps allowed, bool is_count = false) {
  memory_log original(std::move(source), source_end);
  memory_log own(std::move(copy), copied_end);
  return run_inline(check_history(original, own, {.end = offset(copied_end), .allowed = allowed, .is_count = is_count}))
      .value();
}

/// Also removes the tombstones.
keyed_records compact_below(keyed_records log, std::int64_t end) {
  std::map<std::string, std::int64_t> newest;
  for (const auto& [at, record] : log) newest[record.first] = at;
  std::erase_if(log, [&](const auto& one) {
    return one.first < end && (one.second.second.empty() || newest.at(one.second.first) != one.first);
  });
  return log;
}

std::map<std::string, std::string> table_of(const keyed_records& log) {
  std::map<std::string, std::string> out;
  for (const auto& [at, record] : log) out[record.first] = record.second;
  std::erase_if(out, [](const auto& one) { return one.second.empty(); });
  return out;
}

TEST(CopyHistory, DivergesExactlyIfCopyingOnWouldGiveAnotherTable) {
  std::map<history, int> verdicts;
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    const auto draw = [&](std::int64_t count) { return static_cast<std::int64_t>(random()) % count; };
    keyed_records all;
    for (std::int64_t at = 0; at < source_end; ++at)
      all[at] = {std::to_string(draw(5)), draw(3) == 0 ? "" : std::to_string(at)};
    const keyed_records source = compact_below(all, source_end - draw(8));
    const gaps allowed = seed % 2 == 0 ? gaps::in_source : gaps::in_both;
    keyed_records copy(all.begin(), all.find(copied_end));
    if (allowed == gaps::in_both) {
      copy.erase(copied_end - draw(4));
      copy = compact_below(copy, draw(copied_end));
    }
    const history verdict = check_logs(source, copy, allowed).verdict;
    copy.insert(source.lower_bound(copied_end), source.end());
    EXPECT_EQ(has_diverged(verdict), table_of(copy) != table_of(source)) << "seed " << seed;
    ++verdicts[verdict];
  }
  for (const history one : {history::same, history::unknown, history::missed_value, history::missed_deletion})
    EXPECT_GT(verdicts[one], 0);
}

TEST(CopyHistory, NamesTheFirstDifferenceAndCountsBeyondItOnRequest) {
  const keyed_records source{{0, {"a", "1"}}, {2, {"b", "new"}}, {3, {"c", "3"}}};
  const keyed_records copy{{0, {"a", "1"}}, {1, {"b", "1"}}, {2, {"b", "old"}}, {3, {"c", "3"}}};
  EXPECT_EQ(check_logs(source, copy, gaps::forbidden).at, offset(1));
  const history_report found = check_logs(source, copy, gaps::ignored);
  EXPECT_EQ(found.verdict, history::different);
  EXPECT_EQ(found.at, offset(2));
  EXPECT_EQ(found.unconfirmed_from, offset(1));
  EXPECT_EQ(check_logs(source, copy, gaps::forbidden, true).common_records, 2);
}

TEST(CopyHistory, GivesNoVerdictWhileALogEndsBeforeTheRange) {
  memory_log source({}, 3);
  memory_log copy({}, 5);
  EXPECT_EQ(run_inline(check_history(source, copy, {.end = offset(5)})).error().code, errc::offset_not_available);
}

}  // namespace
}  // namespace moldau::copy
