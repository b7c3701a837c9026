#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/query/read_options.hpp"
#include "sql/query/record_query.hpp"
#include "sql/records/reader.hpp"

namespace moldau::sql {

struct fetched_record {
  std::string_view topic;
  partition_id partition;
  const record_view* record = nullptr;
};

/// A `WHERE` clause over fetched records, with the columns of a topic's table. For one thread at a time.
class record_condition {
 public:
  /// It uses the registry and the two types of `options`. Errors: those of `record_query::make`.
  [[nodiscard]] static result<record_condition> make(std::string_view condition, const read_options& options,
                                                     const std::string& time_zone = {});

  /// Whether each record matches, or its own error with its place. A call costs much more than a record, so pass
  /// all that a poll has returned. Errors: the registry's.
  [[nodiscard]] result<std::vector<result<bool>>> test(std::span<const fetched_record> records);
  [[nodiscard]] std::vector<std::string> take_warnings() { return query_.checker().take_warnings(); }

 private:
  record_condition(record_query query, records::reader_options keys, records::reader_options values)
      : query_(std::move(query)), keys_(std::move(keys)), values_(std::move(values)) {}
  [[nodiscard]] records::reader& reader_for(std::string_view topic, bool is_key);
  [[nodiscard]] result<connect::typed_value> read_part(const fetched_record& from, record_part part);

  record_query query_;
  records::reader_options keys_;
  records::reader_options values_;
  /// By topic.
  std::map<std::string, records::reader, std::less<>> key_readers_;
  std::map<std::string, records::reader, std::less<>> value_readers_;
};

}  // namespace moldau::sql
