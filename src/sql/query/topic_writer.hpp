#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "moldau/client/producer.hpp"
#include "sql/query/engine.hpp"
#include "sql/query/into_columns.hpp"
#include "sql/query/subject_encoder.hpp"

namespace moldau::sql {

class topic_catalog;

struct write_options {
  client::producer_options producer = {};
  std::string topic = {};
  /// The registry that may have schemas for the topic.
  std::optional<schema::registry_client> registry = {};
  /// False for the default address, where most clusters have none.
  bool expects_registry = true;
  /// Whether the user has chosen the producer's partitioner.
  bool has_partitioner = false;
  /// Called before each record that has a timestamp from the result. An error ends the query. It may be empty.
  std::function<result<void>(client::producer&, std::int64_t timestamp_ms)> check_timestamp = {};
};

struct write_summary {
  std::uint64_t records = 0;
};

/// Writes each row of a result as a record. `choose_into_columns` finds the record's parts.
class topic_writer final : public result_sink {
 public:
  topic_writer(write_options options, topic_catalog& sources, std::function<void(std::string_view)> warn);

  bool wants_text() const override { return false; }
  bool takes_equal_names() const override { return true; }
  bool takes_records() const override { return true; }
  result<std::vector<std::size_t>> choose_columns(std::span<const column_origin> columns) override;
  result<void> begin(const std::vector<std::string>& names) override;
  result<void> write(std::span<const connect::value> row) override;
  /// Waits for the records that were sent. It may be called after an error, and more than once.
  result<void> finish() override;

  [[nodiscard]] std::uint64_t acknowledged_records();
  /// Says so if the records have created their topic.
  void report_new_topic();
  /// Warns of records that may not delete the keys that they were meant to.
  void warn_of_tombstones() const;

 private:
  using row_view = std::span<const connect::value>;

  [[nodiscard]] const connect::value& cell(row_view row, into_columns::place place) const;
  [[nodiscard]] result<connect::value> make_value(row_view row);
  [[nodiscard]] result<connect::value> encode(const connect::value& from, bool is_key);
  [[nodiscard]] result<std::vector<connect::value>> make_headers(row_view row) const;
  [[nodiscard]] result<void> check_deliveries();

  [[nodiscard]] result<void> explain_refusal(result<void> done) const;

  write_options options_;
  topic_catalog& sources_;
  std::function<void(std::string_view)> warn_;
  std::optional<into_columns> columns_;
  /// Otherwise the rows have all of the result's columns.
  bool has_chosen_columns_ = false;
  bool is_new_topic_ = false;
  /// For values and for keys. Each is looked up for the first row that needs it, and is empty without a schema.
  std::array<std::optional<std::optional<subject_encoder>>, 2> encoders_;
  /// The records with a key and only null fields, if the result doesn't tell them from tombstones.
  std::uint64_t possible_tombstones_ = 0;
  std::uint64_t hashed_tombstones_ = 0;

  std::mutex mutex_;
  std::uint64_t acknowledged_ = 0;
  result<void> deliveries_;
  /// Last, because its reports use the other members.
  std::optional<client::producer> producer_;
};

}  // namespace moldau::sql
