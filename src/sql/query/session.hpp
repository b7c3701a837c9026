#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "sql/query/engine.hpp"
#include "sql/query/read_options.hpp"
#include "sql/query/topic_writer.hpp"

/// SQL over topics, with DuckDB as the engine. docs/internals/sql.md has the design.
namespace moldau::sql {

class topic_catalog;

/// Runs statements on a cluster's topics. Views, macros and tables last as long as the session. For one thread at a
/// time.
///
/// Each call with a `stop` token fails with `errc::cancelled` soon after a stop is requested.
class session {
 public:
  /// It connects to the cluster only when a statement needs it. Errors: those of `open_engine`.
  [[nodiscard]] static result<session> open(read_options options, engine_options of_engine);
  session(session&&) noexcept;
  ~session();

  [[nodiscard]] bool is_complete(std::string_view text) { return engine_->is_complete(text); }
  [[nodiscard]] result<std::vector<std::string>> split(std::string_view script) { return engine_->split(script); }
  [[nodiscard]] result<statement> parse(const std::string& text, const std::stop_token& stop);

  [[nodiscard]] result<void> run(const statement& one, result_sink& sink, const std::stop_token& stop);
  [[nodiscard]] result<void> write_parquet(const statement& query, const std::string& path,
                                           const std::stop_token& stop);
  /// After an error the earlier records stay written, and a warning counts them.
  [[nodiscard]] result<write_summary> write_topic(const statement& query, write_options options,
                                                  const std::stop_token& stop);

  /// For completion: tables, keywords and functions, and the columns of the topics that statements have used.
  [[nodiscard]] result<std::set<std::string>> list_words(const std::stop_token& stop);
  [[nodiscard]] const std::set<std::string>& seen_columns() const;

 private:
  explicit session(read_options options);
  [[nodiscard]] result<void> execute(const std::string& text, result_sink& sink, const std::stop_token& stop);

  std::function<void(std::string_view)> warn_;
  std::unique_ptr<topic_catalog> topics_;
  std::unique_ptr<engine> engine_;
};

}  // namespace moldau::sql
