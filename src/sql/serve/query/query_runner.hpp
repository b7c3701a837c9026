#pragma once

#include <list>
#include <memory>
#include <mutex>

#include "sql/serve/account.hpp"
#include "sql/serve/data_source.hpp"
#include "sql/serve/table_registry.hpp"

namespace moldau::serve {

/// Runs queries in locked engines, and keeps a few idle ones. Users never share an engine, because a query can leave
/// traces in it, such as the values of a `PIVOT`. Any thread may call it.
class query_runner {
 public:
  /// The number of queries that may run at once.
  static constexpr unsigned queries_max = 4;

  query_runner(const options& with, table_registry& tables);
  ~query_runner();

  /// Blocks. Errors: those of the engine and of the tables.
  [[nodiscard]] result<query_answer> run(const std::shared_ptr<account>& user, const query_request& request,
                                         std::size_t result_bytes_max, const std::stop_token& stop);

 private:
  class user_engine;

  [[nodiscard]] result<std::unique_ptr<user_engine>> take(const std::shared_ptr<account>& user,
                                                          const query_request& request);

  const options& options_;
  table_registry& tables_;
  std::mutex mutex_;
  /// The last used comes first.
  std::list<std::unique_ptr<user_engine>> idle_;
};

}  // namespace moldau::serve
