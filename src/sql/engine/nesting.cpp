#include "sql/engine/nesting.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "core/values/json.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql::duck {
namespace {

constexpr std::array<std::string_view, 4> json_transforms = {"json_transform", "json_transform_strict", "from_json",
                                                             "from_json_strict"};

/// A string in JSON may hold JSON too, so its brackets are counted apart from those around it.
bool is_nested_too_deeply(std::string_view text) {
  std::array<int, 2> depths = {};
  bool is_in_string = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    int& depth = depths[is_in_string ? 1 : 0];
    if (text[i] == '\\') {
      ++i;
    } else if (text[i] == '"') {
      is_in_string = !is_in_string;
      depths[1] = 0;
    } else if (text[i] == ']' || text[i] == '}') {
      depth = std::max(0, depth - 1);
    } else if ((text[i] == '[' || text[i] == '{') && ++depth > values::json_depth_max) {
      return true;
    }
  }
  return false;
}

void refuse_deep_text(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t\r\n");
  if (std::ssize(text) > values::json_depth_max && first != std::string_view::npos &&
      std::string_view("[{\"").contains(text[first]) && is_nested_too_deeply(text))
    throw error{errc::invalid_request,
                fmt::format("a text holds JSON that is nested more than {} levels deep", values::json_depth_max)};
}

void run_nesting_check(duckdb_v2_scalar_function_exec_info_handle info, duckdb_v2_context_handle context,
                       duckdb_v2_error_info_handle* failed) {
  const auto done = catch_errors([&] {
    const auto texts =
        read_texts(get(duckdb_v2_context_get_factory, context), get(duckdb_v2_scalar_function_exec_get_arg, info, 0));
    for (const connect::value& text : texts) refuse_deep_text(text.text());
    const column type{.kind = type_kind::boolean};
    column_buffer out(type);
    for (std::size_t row = get(duckdb_v2_scalar_function_exec_get_row_count, info); row > 0; --row)
      std::ignore = out.append({}, true);
    write_vector(out, get(duckdb_v2_scalar_function_exec_get_result, info));
  });
  if (!done) set_error(failed, done.error().message);
}

}  // namespace

void check_nesting(const column_buffer& input) {
  for (const column_buffer& child : input.children()) check_nesting(child);
  const type_kind kind = input.type().kind;
  if (kind != type_kind::text && kind != type_kind::json && kind != type_kind::bytes) return;
  for (std::size_t row = 0; row < input.size(); ++row)
    refuse_deep_text(input.content().substr(input.starts()[row], input.starts()[row + 1] - input.starts()[row]));
}

void register_nesting_check(duckdb_v2_connection_handle connection) {
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned_scalar_function function(get(duckdb_v2_scalar_function_create, factory));
  call(duckdb_v2_scalar_function_set_name, function, str("moldau_check_nesting"));
  const auto signature = get(duckdb_v2_scalar_function_get_signature, function);
  call(duckdb_v2_function_signature_add_parameter, signature, str("text"), parse_type(factory, "VARCHAR"), nullptr,
       DUCKDB_V2_FUNCTION_PARAMETER_KIND_STANDARD);
  call(duckdb_v2_function_signature_set_return_type, signature, parse_type(factory, "BOOLEAN"));
  call(duckdb_v2_scalar_function_set_exec_callback, function, &run_nesting_check);
  call(duckdb_v2_connection_register_scalar_function, connection, function);
  for (const std::string_view name : json_transforms) {
    execute_statement(connection, fmt::format("CREATE TEMP MACRO {0}(json, structure) AS system.main.{0}(json, "
                                              "CASE WHEN moldau_check_nesting(structure::VARCHAR) THEN structure END)",
                                              name));
  }
}

std::string unqualify_json_transforms(duckdb_v2_connection_handle connection, const std::string& text) {
  const auto tokens = tokenize(connection, text);
  const auto word = [&](std::size_t i) {
    return fold_case(tokens[i].starts_with('"') ? tokens[i].substr(1, tokens[i].size() - 2) : tokens[i]);
  };
  std::string out;
  const char* copied = text.data();
  for (std::size_t i = 2; i + 1 < tokens.size(); ++i) {
    if (tokens[i + 1] != "(" || std::ranges::count(json_transforms, word(i)) == 0) continue;
    std::size_t first = i;
    while (first >= 2 && tokens[first - 1] == "." && is_one_of(word(first - 2), {"system", "main"})) first -= 2;
    out.append(copied, tokens[first].data());
    copied = tokens[i].data();
  }
  return out.append(copied, text.data() + text.size());
}

}  // namespace moldau::sql::duck
