#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "moldau/core/result.hpp"
#include "sql/query/column_buffer.hpp"

/// The engine's view of its input. It knows nothing of topics, so any batch of records can be a table.
namespace moldau::sql {

/// A condition that every wanted row meets. A scan may return other rows too, because the engine filters them again.
struct row_filter {
  enum class operation : std::uint8_t { all_of, any_of, range };

  operation kind = operation::all_of;
  std::vector<row_filter> children = {};
  /// For a range: a column of integers or of instants in microseconds, and its inclusive bounds.
  std::size_t column = 0;
  std::int64_t min = std::numeric_limits<std::int64_t>::min();
  std::int64_t max = std::numeric_limits<std::int64_t>::max();
};

/// One thread's share of a scan.
class batch_reader {
 public:
  virtual ~batch_reader() = default;
  /// A buffer for each column of the scan, valid until the next call. At the end they have no rows.
  [[nodiscard]] virtual result<std::span<const column_buffer>> read(std::size_t rows_max) = 0;
};

/// Any thread may call a scan.
class table_scan {
 public:
  virtual ~table_scan() = default;
  [[nodiscard]] virtual std::size_t readers_max() const = 0;
  [[nodiscard]] virtual std::unique_ptr<batch_reader> add_reader() = 0;
};

/// Any thread may call a table.
class table {
 public:
  virtual ~table() = default;
  /// A query that needs no column, such as a count, reads the first. So that one should be cheap.
  [[nodiscard]] virtual const std::vector<column>& columns() const = 0;
  [[nodiscard]] virtual std::uint64_t estimate_rows() const = 0;
  /// Whether it has only the last row of each key, although the request's view is `all`.
  [[nodiscard]] virtual bool has_current_rows() const { return false; }
  /// `chosen` has at least one index of `columns()`.
  [[nodiscard]] virtual result<std::shared_ptr<table_scan>> scan(std::vector<std::size_t> chosen,
                                                                 const row_filter& filter) const = 0;
};

enum class table_view : std::uint8_t { all, latest, tail };

/// The arguments of the table functions `topic`, `latest` and `tail`.
struct table_request {
  std::string name;
  table_view view = table_view::all;
  std::int64_t tail_records = 0;
  /// Empty if the query names none.
  std::string key_type = {};
  std::string value_type = {};
  /// Whether the query has only the name, as in `FROM revenue`. For a view's topic, that means its current rows.
  bool is_plain_name = false;
  /// The declared fields. Without any, they come from the records and their schemas.
  std::vector<column> columns = {};
};

/// The engine calls it on the thread that runs the statement.
class catalog {
 public:
  virtual ~catalog() = default;
  [[nodiscard]] virtual result<std::vector<std::string>> list_tables() = 0;
  /// Whether `FROM name` means one of these tables rather than a file. The table need not exist.
  [[nodiscard]] virtual bool is_table_name(const std::string& name) const = 0;
  [[nodiscard]] virtual result<std::shared_ptr<const table>> open(const table_request& request) = 0;
  /// The statement has emptied a pipe, so it can't run again.
  virtual void note_pipe() {}
};

}  // namespace moldau::sql
