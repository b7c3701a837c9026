#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"
#include "sql/query/column_buffer.hpp"
#include "sql/query/engine.hpp"
#include "sql/query/row_batch.hpp"
#include "sql/views/plan.hpp"
#include "sql/views/state.hpp"

namespace moldau::views {

/// Appends each row of the buffers, which are an input's columns.
void encode_rows(std::span<const sql::column_buffer> columns, sql::row_batch& to);

/// A record as one input sees it. The records of a partition must come in the order of their offsets.
struct input_record {
  enum class effect : std::uint8_t {
    row,
    /// Only for `latest` and `lookup`: a tombstone, or the change event of a delete.
    removal,
    /// Only for `latest` and `lookup`: the change event of a `TRUNCATE`.
    truncation,
  };

  std::size_t input = 0;
  effect kind = effect::row;
  /// From `encode_rows`.
  std::string_view row = {};
  /// These four matter only for `latest` and `lookup`. Equal keys need equal bytes.
  std::string_view key = {};
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::int64_t timestamp_ms = 0;
  /// The cells that keep the values of the key's earlier row, in ascending order.
  std::span<const std::size_t> unchanged = {};
};

/// A record for the view's topic. Both parts are JSON objects, with the values of `moldau sql --output json`.
struct result_change {
  /// Empty for `key_kind::none`. A step changes each key at most once.
  std::string key;
  /// Nothing for a tombstone.
  std::optional<std::string> value;
};

struct dataflow_limits {
  /// The rows that one operator may produce in a step.
  std::size_t step_rows_max = 2'000'000;
  std::size_t step_bytes_max = std::size_t{256} << 20;
  /// The rows of a group that is recomputed after each change.
  std::size_t group_rows_max = 1'000'000;
  std::uint64_t engine_memory_bytes = std::uint64_t{1} << 30;
};

struct state_transfer;

/// Runs a plan's operators. It does no I/O, and keeps nothing between steps but in its state. For one thread at a time.
class dataflow {
 public:
  /// `stored` must outlive the dataflow. It is empty, or an earlier dataflow of this plan left it between two steps.
  [[nodiscard]] static result<dataflow> open(const plan& planned, state& stored, const dataflow_limits& limits = {});
  dataflow(dataflow&&) noexcept;
  ~dataflow();

  /// Reads the records, and moves `now()` to `clock_us`, which must never go back. The changes of all steps together
  /// equal the query over all their records at that time. The first step may have changes without any record. Changes
  /// of a `lookup` table take effect before the step's other records.
  ///
  /// After these two errors the state is as it was before, so a smaller step can find the cause:
  /// - `invalid_record`: an expression has failed on a row.
  /// - `message_too_large`: a limit was exceeded, by the records or by the clock's move.
  ///
  /// After any other error, the state must be discarded.
  [[nodiscard]] result<std::vector<result_change>> step(std::span<const input_record> records, std::int64_t clock_us);

  /// Takes the place of the first step: fills the empty state from that of an earlier plan, whose clock was `clock_us`.
  /// `write` gets the result's rows in parts. It may save the state, which is of no use until this call has succeeded.
  [[nodiscard]] result<void> import_state(const plan& earlier, state& earlier_state, const state_transfer& transfer,
                                          std::int64_t clock_us,
                                          const std::function<result<void>(std::vector<result_change>)>& write);

  /// Closes the SQL engine, which takes megabytes even without rows. The next step opens it again.
  void close_engine();

  /// The result's columns, with the nearest of Connect's types. They are valid until `close_engine`.
  [[nodiscard]] std::span<const sql::result_column> outputs() const;

 private:
  struct parts;
  explicit dataflow(std::unique_ptr<parts> made);

  std::unique_ptr<parts> parts_;
};

}  // namespace moldau::views
