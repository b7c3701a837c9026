#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"
#include "sql/query/row_batch.hpp"
#include "sql/query/table.hpp"

/// Results with their SQL types, and tables whose rows are already in the row format. `moldau serve` needs both.
namespace moldau::sql {

enum class result_kind : std::uint8_t {
  boolean,
  int16,
  int32,
  int64,
  float32,
  float64,
  decimal,
  text,
  json,
  bytes,
  uuid,
  date,
  time,
  timestamp,
  instant,
  interval,
  list,
  map,
  structure,
  /// Of a parameter whose place doesn't tell its type.
  unknown,
};

/// A result's column, or a part of a nested one. Its cells are those of row_batch.hpp.
struct result_field {
  std::string name = {};
  result_kind kind = result_kind::text;
  /// Of a decimal. The precision is 0 for a sum of integers.
  int precision = 0;
  int scale = 0;
  /// Of a time, a timestamp or an instant, which otherwise counts microseconds.
  bool has_nanoseconds = false;
  /// As in `column`.
  std::vector<result_field> children = {};
};

struct typed_result {
  std::vector<result_field> fields = {};
  /// From `describe`. Each name is the parameter's number.
  std::vector<result_field> parameters = {};
  row_batch rows = {};
};

struct typed_query {
  std::string text;
  /// Whether text and JSON follow their meaning, as in `engine::run`. A query with parameters can't.
  bool is_adapted = true;
  std::stop_token stop = {};
  /// A larger result fails with `message_too_large`.
  std::size_t result_bytes_max = SIZE_MAX;
  /// Whether `/`, `LIKE` and `sum` have PostgreSQL's meaning.
  bool has_postgres_operators = false;
};

struct operator_name {
  std::string_view in_postgres;
  std::string_view in_engine;
};

/// DuckDB's parser refuses these operators, or gives them another precedence. Longer ones come first.
inline constexpr operator_name jsonb_operator_names[] = {{"#>>", "~@>>"}, {"#>", "~@>"}, {"?|", "@|"},
                                                         {"?&", "@&"},    {"?", "@~"},   {"->", "~>"}};

/// Every `engine` is also one of these, with the same errors and threading.
class typed_engine {
 public:
  virtual ~typed_engine() = default;
  /// Gives columns their source types, and defines the type `jsonb` with its operators. Call it once, before any query.
  [[nodiscard]] virtual result<void> use_postgres_types() = 0;
  /// Binds the query without running it.
  [[nodiscard]] virtual result<typed_result> describe(const typed_query& query) = 0;
  [[nodiscard]] virtual result<typed_result> fetch(const typed_query& query) = 0;
  /// Limits each block of memory, and the blocks of all engines in this process together. Unlike an engine's own limit,
  /// this also counts the values that functions make.
  virtual void limit_allocations(std::int64_t each_bytes_max, std::int64_t total_bytes_max) = 0;
};

/// A column of a batch, in one of two forms.
struct stored_column {
  std::span<const cell_content> cells = {};
  /// For a type of a fixed size, if no cell is null: the contents, one after the other.
  std::string_view packed = {};
};

/// The engine calls `read_columns` of such a reader, and never `read`.
class stored_row_reader : public batch_reader {
 public:
  /// The scan's columns, valid until the next call. At the end they are empty.
  [[nodiscard]] virtual std::span<const stored_column> read_columns(std::size_t rows_max) = 0;

  result<std::span<const column_buffer>> read(std::size_t) final {
    return fail(errc::invalid_request, "stored rows are read as cells");
  }
};

}  // namespace moldau::sql
