#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "sql/query/table.hpp"
#include "sql/query/topic_layout.hpp"

namespace moldau::sql {

/// A cluster's topics as tables. Within a statement, every mention of a topic has the same offsets and columns.
class topic_catalog final : public catalog {
 public:
  struct statement_options {
    std::stop_token stop = {};
    /// See `row_options`.
    bool needs_all_fields = false;
    /// See `add_record_column`.
    bool has_record_column = false;
    /// The statement needs only the tables' columns, so it doesn't wait for open transactions.
    bool only_samples = false;
  };

  explicit topic_catalog(read_options options) : options_(std::move(options)) {}

  /// The engine may use the catalog only after this call.
  void begin_statement(statement_options statement);
  /// Reports skipped records. Errors: a topic was deleted or re-created during the statement.
  [[nodiscard]] result<void> finish_statement();

  result<std::vector<std::string>> list_tables() override;
  bool is_table_name(const std::string& name) const override;
  result<std::shared_ptr<const table>> open(const table_request& request) override;
  void note_pipe() override { has_read_pipe_ = true; }

  /// Whether the statement's columns come from only a part of some topic.
  [[nodiscard]] bool has_partial_sample() const;
  /// After a failure: prepares to run the statement again with larger samples, if those may help. The offsets stay.
  [[nodiscard]] bool widen_samples();

  /// The columns of all topics that statements have used.
  [[nodiscard]] const std::set<std::string>& seen_columns() const { return seen_columns_; }
  /// False also if the user may not know.
  [[nodiscard]] result<bool> lacks_topic(const std::string& name);
  /// For the next statements.
  [[nodiscard]] read_options& options() { return options_; }

  /// Whether the statement reads `topic` where it names `table`.
  [[nodiscard]] bool is_read_as(const std::string& topic, const std::string& table) const;
  /// 0 if the statement doesn't read the topic.
  [[nodiscard]] std::size_t count_read_partitions(const std::string& topic) const;
  /// Gives the tables that the statement opens from now on the column `_record`.
  void show_records(bool reads_fields) {
    statement_.has_record_column = true;
    statement_.needs_all_fields &= reads_fields;
  }
  [[nodiscard]] bool has_read_tombstone() const { return context_->has_read_tombstone(); }

 private:
  struct open_topic {
    topic_id id;
    std::vector<offset_range> ranges = {};
    /// By the forms of key and value.
    std::map<std::pair<records::form, records::form>, std::shared_ptr<const topic_layout>> layouts = {};
  };

  [[nodiscard]] result<client::admin*> connect_admin();
  [[nodiscard]] result<client::described_topic> describe(const std::string& name);
  [[nodiscard]] result<client::described_topic> find_topic(const std::string& name);
  [[nodiscard]] result<open_topic*> fix_offsets(const std::string& name);

  read_options options_;
  std::optional<client::admin> admin_;
  std::set<std::string> seen_columns_;
  statement_options statement_;
  std::shared_ptr<read_context> context_;
  std::map<std::string, open_topic> topics_;
  bool has_read_pipe_ = false;
};

}  // namespace moldau::sql
