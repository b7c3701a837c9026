#include "sql/engine/casts.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <limits>
#include <string>

#include "core/values/calendar.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/engine/vectors.hpp"

namespace moldau::sql::duck {
namespace {

constexpr std::int64_t only_explicit = -1;
/// Above the cost of DuckDB's own implicit casts, which therefore come first.
constexpr std::int64_t last_resort = 200;

struct cast_call {
  duckdb_v2_factory_handle factory;
  duckdb_v2_vector_handle from;
  duckdb_v2_vector_handle to;
  DUCKDB_V2_CAST_MODE mode;
  std::size_t rows;
};

template <void (*Convert)(const cast_call&)>
void run_cast(duckdb_v2_cast_function_exec_info_handle info, duckdb_v2_context_handle context,
              duckdb_v2_error_info_handle* failed) {
  const auto done = catch_errors([&] {
    Convert({get(duckdb_v2_context_get_factory, context), get(duckdb_v2_cast_function_exec_get_input, info),
             get(duckdb_v2_cast_function_exec_get_output, info), get(duckdb_v2_cast_function_exec_get_mode, info),
             get(duckdb_v2_cast_function_exec_get_row_count, info)});
  });
  if (done) return;
  set_error(failed, done.error().message);
}

/// Calls `append(buffer, stored value)` for each row that isn't null.
template <typename Stored, typename Append>
void cast_rows(const cast_call& with, type_kind kind, const Append& append) {
  call(duckdb_v2_vector_flatten, with.from);
  const duckdb_v2_vector_view input = get(duckdb_v2_vector_get_view, with.from);
  const column type{.kind = kind};
  column_buffer out(type);
  for (std::size_t row = 0; row < with.rows; ++row) {
    if (input.validity == nullptr || ((input.validity[row / 64] >> (row % 64)) & 1U) != 0) {
      append(out, static_cast<const Stored*>(input.data)[row]);
    } else {
      out.append_null();
    }
  }
  write_vector(out, with.to);
}

std::string_view stored_bytes(const duckdb_v2_bytes& one) {
  const std::size_t length = one.value.inlined.length;
  return {length <= sizeof one.value.inlined.inlined ? one.value.inlined.inlined : one.value.pointer.ptr, length};
}

/// DuckDB rounds to the nearest, which could move a time into the next day.
void cut_nanoseconds(const cast_call& with) {
  cast_rows<std::int64_t>(with, type_kind::instant, [](column_buffer& to, std::int64_t count) {
    constexpr std::int64_t infinity = std::numeric_limits<std::int64_t>::max();
    to.append_integer(count == infinity || count == -infinity ? count : values::floor_div(count, 1000));
  });
}

/// DuckDB's direct casts are missing, or ignore the session's time zone.
template <type_kind Between>
void cast_through(const cast_call& with) {
  const owned_type type = parse_type(with.factory, type_text({.kind = Between}));
  const duckdb_v2_logical_type_handle types[] = {type};
  const owned_chunk chunk(get(duckdb_v2_data_chunk_create, with.factory, types, 1));
  const auto between = get(duckdb_v2_data_chunk_get_vector, chunk, 0);
  call(duckdb_v2_vector_cast, with.factory, with.from, between, with.mode, nullptr, nullptr);
  call(duckdb_v2_vector_cast, with.factory, between, with.to, with.mode, nullptr, nullptr);
}

void copy_bytes(const cast_call& with) {
  cast_rows<duckdb_v2_bytes>(with, type_kind::bytes, [](column_buffer& to, const duckdb_v2_bytes& stored) {
    std::ignore = to.append_bytes(stored_bytes(stored));
  });
}

/// Binary headers get the escapes that DuckDB gives a `BLOB`.
void header_to_text(const cast_call& with) {
  cast_rows<duckdb_v2_bytes>(with, type_kind::text, [](column_buffer& to, const duckdb_v2_bytes& stored) {
    const std::string_view bytes = stored_bytes(stored);
    if (!bytes.contains('\0') && to.append_bytes(bytes)) return;
    std::string escaped;
    for (const unsigned char one : bytes) {
      const bool is_plain = one >= ' ' && one <= '~' && one != '\\' && one != '\'' && one != '"';
      escaped += is_plain ? std::string(1, static_cast<char>(one)) : fmt::format("\\x{:02X}", one);
    }
    std::ignore = to.append_bytes(escaped);
  });
}

/// Takes those escapes too, and all other bytes as they are.
void text_to_header(const cast_call& with) {
  cast_rows<duckdb_v2_bytes>(with, type_kind::bytes, [](column_buffer& to, const duckdb_v2_bytes& stored) {
    std::string bytes;
    for (std::string_view rest = stored_bytes(stored); !rest.empty();) {
      const bool is_escape = rest.size() >= 4 && rest.starts_with("\\x") &&
                             rest.substr(2, 2).find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
      bytes += is_escape ? static_cast<char>(std::stoi(std::string(rest.substr(2, 2)), nullptr, 16)) : rest.front();
      rest.remove_prefix(is_escape ? 4 : 1);
    }
    std::ignore = to.append_bytes(bytes);
  });
}

template <void (*Convert)(const cast_call&)>
void register_cast(duckdb_v2_connection_handle connection, std::string_view from, std::string_view to,
                   std::int64_t cost) {
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned<duckdb_v2_cast_function_handle, duckdb_v2_cast_function_destroy> cast(
      get(duckdb_v2_cast_function_create, factory));
  call(duckdb_v2_cast_function_set_source_type, cast, parse_type(factory, from));
  call(duckdb_v2_cast_function_set_target_type, cast, parse_type(factory, to));
  call(duckdb_v2_cast_function_set_implicit_cast_cost, cast, cost);
  call(duckdb_v2_cast_function_set_exec_callback, cast, &run_cast<Convert>);
  call(duckdb_v2_connection_register_cast_function, connection, cast);
}

}  // namespace

void register_casts(duckdb_v2_connection_handle connection) {
  register_cast<cut_nanoseconds>(connection, "TIMESTAMPTZ_NS", "TIMESTAMPTZ", last_resort);
  register_cast<cast_through<type_kind::instant>>(connection, "TIMESTAMPTZ_NS", "TIMESTAMP", only_explicit);
  register_cast<cast_through<type_kind::timestamp>>(connection, "TIMESTAMPTZ_NS", "TIME", only_explicit);
  register_cast<cast_through<type_kind::instant>>(connection, "TIMESTAMP", "TIMESTAMPTZ_NS", last_resort);
  register_cast<cast_through<type_kind::instant>>(connection, "DATE", "TIMESTAMPTZ_NS", last_resort);

  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned<duckdb_v2_custom_type_handle, duckdb_v2_custom_type_destroy> header(
      get(duckdb_v2_custom_type_create, factory));
  call(duckdb_v2_custom_type_set_name, header, str(header_type_name));
  call(duckdb_v2_custom_type_set_base_type, header, parse_type(factory, "BLOB"));
  call(duckdb_v2_connection_register_custom_type, connection, header);
  // A function that takes both, such as `hex`, gets the bytes.
  register_cast<copy_bytes>(connection, header_type_name, "BLOB", 1);
  register_cast<copy_bytes>(connection, "BLOB", header_type_name, only_explicit);
  register_cast<header_to_text>(connection, header_type_name, "VARCHAR", last_resort);
  register_cast<text_to_header>(connection, "VARCHAR", header_type_name, only_explicit);
}

}  // namespace moldau::sql::duck
