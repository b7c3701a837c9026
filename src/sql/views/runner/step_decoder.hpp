#pragma once

#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "sql/query/latest_rules.hpp"
#include "sql/query/row_decoder.hpp"
#include "sql/views/dataflow.hpp"
#include "sql/views/runner/definition.hpp"
#include "sql/views/runner/input_reader.hpp"

namespace moldau::views {

/// The beginning of the error for a record of this input view that lacks a column of the query.
[[nodiscard]] std::string explain_replaced_input(std::string_view view);

/// A record of a topic, which is a change of each input that reads this topic.
struct step_record {
  const client::record_batch* batch = nullptr;
  const record_view* record = nullptr;
  /// Its share of `step_decoder::changes()`.
  std::size_t begin = 0;
  std::size_t end = 0;
  /// Why it is a bad record. Its changes are then those of `keep_removals`.
  std::optional<std::string> fault = {};
  /// Whether the fault is a value that doesn't fit its column's type.
  bool is_misfit = false;
  /// Whether the misfit only needs wider types.
  bool is_valid = false;
  /// Whether the view can't go past it, because its table has lost a column.
  bool is_fatal = false;
};

/// A bad record adds no row. It still ends its key's earlier row, as in a query that skips bad records.
[[nodiscard]] std::vector<input_record> keep_removals(const plan& of, std::span<const input_record> changes);

/// Decodes records into the columns that a view's inputs had at its creation.
class step_decoder {
 public:
  /// `of` must outlive the decoder.
  explicit step_decoder(const definition& of);

  /// The results are valid until the next call, and as long as the slices. Errors: those of the registry, and
  /// `invalid_request` if an input view has lost a column.
  [[nodiscard]] result<void> decode(std::span<const record_slice> slices);
  [[nodiscard]] std::span<step_record> records() { return records_; }
  [[nodiscard]] std::span<const input_record> changes() const { return changes_; }

 private:
  struct input_decoder {
    sql::row_decoder rows;
    sql::row_key_reader keys;
    records::reader values;
    sql::row_batch encoded = {};
    /// The last header that `check_view_columns` has accepted.
    std::string view_header = {};
  };

  [[nodiscard]] result<void> add_record(const client::record_batch& batch, const record_view& record,
                                        std::span<const std::size_t> inputs);
  /// Fails if the input is a view that has been replaced, and now lacks a column that the query reads. Returns a
  /// sentence if such a column has another type now.
  [[nodiscard]] result<std::string> check_view_columns(std::size_t input, partition_id partition,
                                                       const record_view& record);
  [[nodiscard]] result<void> add_change(std::size_t input, partition_id partition, const record_view& record);
  [[nodiscard]] bool is_after_creation(std::size_t input, partition_id partition, const record_view& record) const;

  const definition& definition_;
  std::deque<input_decoder> inputs_;
  std::vector<step_record> records_;
  std::vector<input_record> changes_;
  /// For each change that is a row: its index in its input's rows.
  std::vector<std::size_t> row_indexes_;
  std::deque<std::string> decoded_keys_;
  std::deque<std::vector<std::size_t>> unchanged_cells_;
};

}  // namespace moldau::views
