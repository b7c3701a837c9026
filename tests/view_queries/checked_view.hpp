#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <deque>
#include <set>
#include <stdexcept>
#include <utility>

#include "core/values/json.hpp"
#include "memory_topics.hpp"
#include "sql/views/dataflow.hpp"
#include "sql/views/state_transfer.hpp"

namespace moldau::views::test {

/// 2026-03-28 12:00 UTC, shortly before a change of Europe's clocks and a month's end.
inline constexpr std::int64_t start_us = 1'774'699'200'000'000;
inline constexpr std::int64_t minute_us = 60'000'000;

using row_set = std::multiset<std::string>;

/// A view over topics in memory, with the topic that a consumer of its changes would have.
class checked_view {
 public:
  explicit checked_view(std::string text, const std::string& time_zone = "UTC", dataflow_limits limits = {},
                        std::unique_ptr<memory_state> state = std::make_unique<memory_state>())
      : stored(std::move(state)), query_(std::move(text)), limits_(limits) {
    planned = plan_view(topics_, query_, time_zone).value();
    reopen();
  }

  /// As after a restart, only the plan's text and the state remain.
  void reopen() { flow_.emplace(dataflow::open(read_plan(write_plan(planned)).value(), *stored, limits_).value()); }

  void close_engine() { flow_->close_engine(); }

  /// Gives the column `d` one more digit, and goes on from the state. Returns false if the plan can't.
  bool widen() {
    const auto name_columns = [&](const plan& of) {
      named_plan out{of, {}};
      for (const view_input& input : of.inputs) {
        out.input_columns.emplace_back();
        for (const std::size_t index : input.columns) out.input_columns.back().push_back(topics_.columns[index].name);
      }
      return out;
    };
    ++topics_.columns[3].scale;
    plan wider = plan_view(topics_, query_, planned.time_zone).value();
    const auto transfer = plan_transfer(name_columns(planned), name_columns(wider), true);
    if (!transfer || transfer->needs_row_count || planned.key == key_kind::none) return false;
    const plan earlier = std::exchange(planned, std::move(wider));
    const auto earlier_state = std::exchange(stored, std::make_unique<memory_state>());
    reopen();
    published_.clear();
    const auto write = [&](std::vector<result_change> written) -> result<void> {
      changes = std::move(written);
      publish();
      return {};
    };
    flow_->import_state(earlier, *earlier_state, *transfer, clock_us_, write).value();
    return true;
  }

  /// The records count as read only if the step succeeds.
  result<void> step(const std::vector<memory_record>& records, std::int64_t clock_us = start_us) {
    std::deque<sql::row_batch> rows;
    std::vector<input_record> inputs;
    for (std::size_t i = 0; i < records.size(); ++i) {
      const memory_record& record = records[i];
      for (std::size_t input = 0; input < planned.inputs.size(); ++input) {
        if (planned.inputs[input].request.name != record.topic) continue;
        encode_rows(fill_buffers(topics_.columns, planned.inputs[input].columns, {&record, 1}), rows.emplace_back());
        using enum input_record::effect;
        const bool is_removal = record.row.is_null() && planned.inputs[input].mode != input_mode::records;
        inputs.push_back({input,
                          record.is_truncation ? truncation
                          : is_removal         ? removal
                                               : row,
                          rows.back().row(0), record.key, record.partition,
                          static_cast<std::int64_t>(topics_.records.size() + i), record.timestamp_ms});
      }
    }
    MOLDAU_TRY_ASSIGN(changes, flow_->step(inputs, clock_us));
    topics_.records.insert(topics_.records.end(), records.begin(), records.end());
    clock_us_ = clock_us;
    publish();
    return {};
  }

  [[nodiscard]] row_set rows() const {
    row_set out;
    for (const auto& [key, value] : published_) out.insert(value);
    return out;
  }

  /// The ad-hoc query's answer over the records that were read, at the last step's clock.
  [[nodiscard]] row_set expected_rows() {
    if (!judge_) {
      judge_ = sql::open_engine({.tables = &topics_,
                                 .lock = sql::engine_lock{.memory_bytes = std::uint64_t{1} << 30U},
                                 .startup = {"SET GLOBAL TimeZone = " + sql::quote_text(planned.time_zone)}})
                   .value();
    }
    std::string text = query_;
    const std::string now = fmt::format("make_timestamptz({})", clock_us_);
    for (const auto& [spelling, fixed] : std::map<std::string, std::string>{{"now()", now},
                                                                            {"current_timestamp", now},
                                                                            {"current_date", now + "::DATE"},
                                                                            {"ago(", "(" + now + " - "}}) {
      for (auto at = text.find(spelling); at != std::string::npos; at = text.find(spelling))
        text.replace(at, spelling.size(), fixed);
    }
    json_sink sink;
    judge_->run(text, sink, {}).value();
    return std::move(sink.rows);
  }

  plan planned;
  std::unique_ptr<memory_state> stored;
  /// Those of the last step.
  std::vector<result_change> changes;

 private:
  void publish() {
    std::set<std::string> changed;
    for (const result_change& change : changes) {
      if (change.key.empty() != (planned.key == key_kind::none)) throw std::logic_error("a key is missing or too many");
      const std::string key = change.key.empty() ? std::to_string(published_.size()) : change.key;
      if (!changed.insert(key).second) throw std::logic_error("one step changes this key twice: " + key);
      if (change.value) {
        published_[key] = *change.value;
      } else if (published_.erase(key) == 0) {
        throw std::logic_error("a tombstone has no row: " + key);
      }
    }
  }

  struct json_sink final : sql::result_sink {
    bool wants_text() const override { return false; }
    result<void> begin(const std::vector<std::string>& columns) override {
      names = columns;
      return {};
    }
    result<void> write(std::span<const connect::value> row) override {
      std::string line;
      for (std::size_t i = 0; i < row.size(); ++i) {
        values::append_json_string(line += i == 0 ? '{' : ',', names[i]);
        MOLDAU_TRY(values::append_json(line += ':', row[i]));
      }
      rows.insert(line + "}");
      return {};
    }
    result<void> finish() override { return {}; }

    std::vector<std::string> names;
    row_set rows;
  };

  std::string query_;
  dataflow_limits limits_;
  memory_topics topics_;
  std::optional<dataflow> flow_;
  std::unique_ptr<sql::engine> judge_;
  std::map<std::string, std::string> published_;
  std::int64_t clock_us_ = start_us;
};

}  // namespace moldau::views::test
