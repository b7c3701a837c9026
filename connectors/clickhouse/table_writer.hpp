#pragma once

#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "row_writer.hpp"
#include "server.hpp"
#include "sink_config.hpp"
#include "table.hpp"

namespace moldau::connectors::clickhouse {

/// "orders-0 offset 7", for messages.
[[nodiscard]] std::string position_text(const connect::record& one);

inline constexpr const char* token_setting = "insert_deduplication_token";

/// A record that waits for its insert. Most are written during their `put`, so they are copied only when that returns.
class queued_record {
 public:
  explicit queued_record(const connect::record& lent) : record_(&lent) {}

  const connect::record& operator*() const { return *record_; }
  const connect::record* operator->() const { return record_; }
  [[nodiscard]] bool is_lent() const { return copy_ == nullptr; }
  void keep_copy() {
    copy_ = std::make_unique<connect::record>(*record_);
    record_ = copy_.get();
  }

  /// The record didn't fit and was reported, so a retry leaves it out.
  bool is_reported = false;

 private:
  const connect::record* record_;
  std::unique_ptr<connect::record> copy_;
};

/// Inserts batches into one table, and follows changes of its columns.
class table_writer {
 public:
  table_writer(server& on, const sink_options& options, connect::sink_context& context, table_definition table);

  /// Reports and marks each record that doesn't fit, and inserts the others in one statement.
  /// Errors: those of `server`, and fatal ones if a record can't be reported.
  /// With `failure`, the first attempt was a prepared request of these records, and has ended so.
  result<void> insert(std::span<queued_record> records, const std::string& token, std::optional<error> failure = {});
  /// Encodes a request without sending or reporting anything. Nothing if the records need `insert`: if one doesn't
  /// fit, or if the table must be read again. The caller adds the token.
  [[nodiscard]] std::optional<insert_request> prepare(std::span<queued_record> records);

 private:
  struct encoded_batch {
    std::vector<std::pair<queued_record*, std::string>> misfits;
    std::set<std::string> unknown_fields;
    std::set<lost_change> lost_changes;
  };

  encoded_batch encode(std::span<queued_record> records);
  result<void> report(const encoded_batch& batch);
  [[nodiscard]] insert_request request_without_rows() const;
  result<void> send(std::string_view rows, const std::string& token);
  /// The rows are at fault if the same statement succeeds without them, and fails again with them.
  result<void> send_after_probe(const std::string& token);
  /// Reads the table again. True if its columns have changed.
  result<bool> refresh();
  [[nodiscard]] bool has_header() const { return !rows_.has_defaults() || table_.allows_header_with_defaults; }

  server& server_;
  const sink_options& options_;
  connect::sink_context& context_;
  table_definition table_;
  row_writer rows_;
  std::string body_;
  /// The last batch had to be checked against the table's current definition, so the next one probably has to be too.
  bool needs_refresh_ = false;
  std::set<std::string> logged_fields_;
  std::set<lost_change> reported_changes_;
  /// A field without a column that comes after the first batch is probably new in the source.
  bool has_reported_ = false;
};

}  // namespace moldau::connectors::clickhouse
