#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sql/query/column.hpp"
#include "sql/query/read_context.hpp"
#include "sql/records/reader.hpp"

namespace moldau::sql {

/// The part of a record that fills a column.
enum class column_source : std::uint8_t { partition, offset, timestamp, key, operation, field, headers, value, record };

/// A topic's columns, and the way to decode its records.
struct topic_layout {
  std::vector<column> columns = {};
  /// One for each column.
  std::vector<column_source> sources = {};
  records::reader_options keys = {};
  records::reader_options values = {};
  /// Otherwise `_key` or `_value` holds the record's bytes.
  bool decodes_keys = false;
  bool decodes_values = false;
  /// For the topic of a materialized view: the last sampled record's header. See view_table.hpp.
  std::string view_header = {};
  /// An estimate for the records outside of the sample; 0 if there are none.
  std::uint64_t unsampled_bytes = 0;
  /// Whether records may have fields that no registered schema lists.
  bool has_inferred_fields = false;
  /// Of change events whose keys are JSON objects without a schema: the fields of these.
  std::vector<column> key_fields = {};

  void add(column_source source, column added);
  /// The columns whose source is `field`, which are adjacent.
  [[nodiscard]] std::span<const column> fields() const;
};

/// The same layout with only these fields. Errors: `invalid_request` for the name of one of the record's columns.
[[nodiscard]] result<topic_layout> declare_fields(const topic_layout& inferred, std::span<const column> fields);

/// Adds the column `_record`, with the timestamp, key, value and headers as they are stored. `topic_writer` takes it.
void add_record_column(topic_layout& to);

/// Finds the columns from a sample of the records, and from the registry's schemas. `ranges` has each partition.
/// To decode into these columns later, keep the `history` of `keys` and `values`, or make it again from its `ids`.
[[nodiscard]] result<topic_layout> infer_layout(read_context& context, std::span<const offset_range> ranges,
                                                records::form key_form, records::form value_form);

}  // namespace moldau::sql
