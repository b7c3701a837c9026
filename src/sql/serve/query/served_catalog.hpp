#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sql/query/topic_catalog.hpp"
#include "sql/serve/account.hpp"
#include "sql/serve/table_registry.hpp"

namespace moldau::serve {

/// The tables of one user's queries. A plain name means the shared copy, if the topic has one and the user may read it.
/// Everything else is read from the brokers as that user.
class served_catalog final : public sql::catalog {
 public:
  struct statement_options {
    std::stop_token stop = {};
    bool waits_for_writes = false;
    bool needs_all_fields = false;
    /// Leaves the two tables of pg_catalog.hpp empty, for a statement that reads no row.
    bool hides_topics = false;
    /// Names and object ids. If any is a topic's, the table of columns has only those topics, because each costs a
    /// sample.
    std::set<std::string> described = {};
  };

  served_catalog(std::shared_ptr<account> user, const options& with, table_registry& tables);

  void begin_statement(statement_options statement);
  /// Releases the snapshots, and returns the warnings.
  [[nodiscard]] result<std::vector<std::string>> finish_statement();
  [[nodiscard]] bool widen_samples() { return topics_.widen_samples(); }

  result<std::vector<std::string>> list_tables() override;
  bool is_table_name(const std::string&) const override { return true; }
  result<std::shared_ptr<const sql::table>> open(const sql::table_request& request) override;

 private:
  [[nodiscard]] result<topic_ends> await_writes(const std::string& topic);
  /// By object id.
  [[nodiscard]] result<std::map<std::int64_t, std::string>> list_relations();
  [[nodiscard]] result<std::shared_ptr<const sql::table>> open_relations();
  [[nodiscard]] result<std::shared_ptr<const sql::table>> open_columns();
  [[nodiscard]] result<std::vector<sql::column>> describe_topic(const std::string& name);

  const std::shared_ptr<account> user_;
  const options& options_;
  table_registry& tables_;
  std::vector<std::string> warnings_;
  sql::topic_catalog topics_;
  statement_options statement_;
  /// Each mention of a table in a statement has the same snapshot. Null for a topic without a copy.
  std::map<std::string, std::shared_ptr<const sql::table>> opened_;
  std::map<std::string, std::string> exact_names_;
  std::map<std::string, topic_ends> awaited_;
};

}  // namespace moldau::serve
