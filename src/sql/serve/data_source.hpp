#pragma once

#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/task.hpp"
#include "sql/serve/served_table.hpp"

namespace moldau::serve {

/// The error of a statement that would write.
inline constexpr errc read_only_code = errc::policy_violation;

struct query_request {
  /// One query. Its parameters are `$1`, `$2` and so on.
  std::string text;
  /// From literals.hpp. To describe a query, an empty one asks for the parameter's type.
  std::vector<std::string> arguments = {};
  bool only_describes = false;
  /// Whether PostgreSQL's catalog and its spellings are available.
  bool is_postgres = false;
  bool waits_for_writes = false;
  std::string time_zone = "UTC";
  /// 0 for the service's limit.
  std::int64_t timeout_ms = 0;
};

struct query_answer {
  /// A description has a parameter for each argument.
  sql::typed_result result = {};
  std::vector<std::string> warnings = {};
};

/// All that one user can read. Both protocols ask it, on the service's core.
class data_source {
 public:
  virtual ~data_source() = default;

  /// The quick way to `open`. Nothing if that would have to wait, or would fail.
  [[nodiscard]] virtual std::optional<table_state> find_open(std::string_view name) = 0;
  /// Checks the user's right, and loads the table if it is the first to ask.
  [[nodiscard]] virtual rt::task<result<table_state>> open(std::string name, bool waits_for_writes,
                                                           std::stop_token stop) = 0;
  [[nodiscard]] virtual rt::task<result<std::shared_ptr<const query_answer>>> query(query_request request,
                                                                                    std::stop_token stop) = 0;
  /// For the metrics.
  virtual void count_lookup() = 0;
};

}  // namespace moldau::serve
