#include "sql/engine/typed/jsonb_operators.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <vector>

#include "core/values/json.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/query/numbers.hpp"
#include "sql/query/typed_engine.hpp"

namespace moldau::sql::duck {
namespace {

using connect::value;
using connect::value_kind;

/// `1` equals `1.0`.
bool is_same_scalar(const value& a, const value& b) {
  const auto trim = [](std::string text) {
    if (!text.contains('.') || text.find_first_of("eE") != std::string::npos) return text;
    text.erase(text.find_last_not_of('0') + 1);
    return text.ends_with('.') ? text.substr(0, text.size() - 1) : text;
  };
  const std::string number = trim(number_text(a));
  return number.empty() ? a == b : number == trim(number_text(b));
}

/// Unlike DuckDB's `json_contains`, it finds a part only at its own depth.
bool contains(const value& whole, const value& part) {
  if (part.kind() == value_kind::array) {
    return whole.kind() == value_kind::array && std::ranges::all_of(part.items(), [&](const value& wanted) {
             return std::ranges::any_of(whole.items(), [&](const value& item) { return contains(item, wanted); });
           });
  }
  if (part.kind() != value_kind::map) return is_same_scalar(whole, part);
  for (std::size_t i = 0; i < part.map_size(); ++i) {
    const value* const member = whole.find(part.map_key(i).text());
    if (member == nullptr || !contains(*member, part.map_value(i))) return false;
  }
  return whole.kind() == value_kind::map;
}

bool has_name(const value& json, const value& name) {
  if (name.is_null()) return false;
  if (json.kind() == value_kind::map) return json.find(name.text()) != nullptr;
  return json == name || std::ranges::contains(json.items(), name);
}

/// The items of a list, or of PostgreSQL's text for an array, such as `{a,"b c"}`.
std::vector<value> read_names(const value& given) {
  if (given.kind() == value_kind::array) return {given.items().begin(), given.items().end()};
  const std::string_view text = given.text();
  if (!text.starts_with('{') || !text.ends_with('}'))
    throw error{errc::invalid_request, "this operator needs an array of texts, such as '{a,b}'"};
  std::vector<value> out;
  std::string name;
  // The size without the spaces at its end.
  std::size_t kept = 0;
  bool is_quoted = false;
  for (std::size_t at = 1; text.size() > 2 && at < text.size(); ++at) {
    if (text[at] == '"') {
      is_quoted = !is_quoted;
    } else if (at + 1 == text.size() || (text[at] == ',' && !is_quoted)) {
      out.emplace_back(name.substr(0, std::exchange(kept, 0)));
      name.clear();
    } else if (is_quoted || text[at] != ' ') {
      name += text[text[at] == '\\' ? ++at : at];
      kept = name.size();
    } else if (!name.empty()) {
      name += ' ';
    }
  }
  return out;
}

/// A negative index counts from the end.
const value* find_item(const value& json, std::string_view step) {
  if (json.kind() == value_kind::map) return json.find(step);
  std::int64_t index = 0;
  const auto [end, failure] = std::from_chars(step.data(), step.data() + step.size(), index);
  if (index < 0) index += std::ssize(json.items());
  const bool is_found =
      failure == std::errc() && end == step.data() + step.size() && index >= 0 && index < std::ssize(json.items());
  return is_found ? &json.items()[static_cast<std::size_t>(index)] : nullptr;
}

value concatenate(const value& left, const value& right) {
  std::vector<value::entry> members;
  std::vector<value> items;
  for (const value* const side : {&left, &right}) {
    for (std::size_t i = 0; i < side->map_size(); ++i) {
      if (side == &right || right.find(side->map_key(i).text()) == nullptr)
        members.emplace_back(side->map_key(i), side->map_value(i));
    }
    items.append_range(side->kind() == value_kind::array ? side->items() : std::span(side, 1));
  }
  return left.kind() == value_kind::map && right.kind() == value_kind::map ? value::map(members) : value::array(items);
}

/// Nothing for SQL's null.
std::optional<value> apply_operator(std::string_view name, const value& left, const value& right) {
  const auto is_named = [&](const value& one) { return has_name(left, one); };
  // Only at the top does an array contain a scalar.
  const bool is_scalar = right.kind() != value_kind::map && right.kind() != value_kind::array;
  if (name == "@>")
    return contains(left, is_scalar && left.kind() == value_kind::array ? value::array({right}) : right);
  if (name == "?") return is_named(right);
  if (name == "?|") return std::ranges::any_of(read_names(right), is_named);
  if (name == "?&") return std::ranges::all_of(read_names(right), is_named);
  if (name == "||") return concatenate(left, right);
  const value* found = &left;
  for (const value& step : read_names(right)) {
    found = step.is_null() ? nullptr : find_item(*found, step.text());
    if (found == nullptr) return std::nullopt;
  }
  return *found;
}

void run_operator(duckdb_v2_scalar_function_exec_info_handle info, duckdb_v2_context_handle context,
                  duckdb_v2_error_info_handle* failed) {
  const auto done = catch_errors([&] {
    std::vector<std::vector<value>> arguments;
    for (std::size_t i = 0; i < 3; ++i) {
      arguments.push_back(read_texts(get(duckdb_v2_context_get_factory, context),
                                     get(duckdb_v2_scalar_function_exec_get_arg, info, i)));
    }
    const column type;
    column_buffer out(type);
    for (std::size_t row = 0; row < get(duckdb_v2_scalar_function_exec_get_row_count, info); ++row) {
      const auto argument = [&](std::size_t i) -> const value& { return arguments[i].at(row); };
      const auto parse = [&](std::size_t i) {
        return value_or_throw(values::parse_json(argument(i).text(), values::json_fractions::decimal));
      };
      const bool is_null = argument(1).is_null() || argument(2).is_null();
      const auto found = is_null ? std::nullopt : apply_operator(argument(0).text(), parse(1), parse(2));
      std::ignore = out.append({}, found ? value(values::to_json(*found)) : value());
    }
    write_vector(out, get(duckdb_v2_scalar_function_exec_get_result, info));
  });
  if (!done) set_error(failed, done.error().message);
}

}  // namespace

void define_jsonb_operators(duckdb_v2_connection_handle connection) {
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned_scalar_function function(get(duckdb_v2_scalar_function_create, factory));
  call(duckdb_v2_scalar_function_set_name, function, str("moldau_jsonb"));
  const auto signature = get(duckdb_v2_scalar_function_get_signature, function);
  for (const char* const name : {"operator", "left", "right"}) {
    call(duckdb_v2_function_signature_add_parameter, signature, str(name), parse_type(factory, "VARCHAR"), nullptr,
         DUCKDB_V2_FUNCTION_PARAMETER_KIND_STANDARD);
  }
  call(duckdb_v2_function_signature_set_return_type, signature, parse_type(factory, "VARCHAR"));
  call(duckdb_v2_scalar_function_set_exec_callback, function, &run_operator);
  call(duckdb_v2_connection_register_scalar_function, connection, function);

  execute_statement(connection, "CREATE TEMP TYPE jsonb AS JSON");
  // The first operand is JSON. The second is too, or it is text or an array of texts.
  const auto apply = [](std::string_view name, std::string_view left, std::string_view right, std::string_view type) {
    return fmt::format("moldau_jsonb('{}', moldau_json_source({}::JSON), moldau_json_source({}))::{}", name, left,
                       right, type);
  };
  const std::pair<std::string_view, std::string> macros[] = {
      {"@>", apply("@>", "a", "b::JSON", "BOOLEAN")},
      {"<@", apply("@>", "b", "a::JSON", "BOOLEAN")},
      {"?", apply("?", "a", "to_json(b::VARCHAR)", "BOOLEAN")},
      {"?|", apply("?|", "a", "to_json(b)", "BOOLEAN")},
      {"?&", apply("?&", "a", "to_json(b)", "BOOLEAN")},
      {"#>", apply("#>", "a", "to_json(b)", "JSON")},
      {"#>>", fmt::format("moldau_json_text({})", apply("#>", "a", "to_json(b)", "JSON"))},
      {"->", "json_extract(a, b)"},
      {"jsonb_concat", apply("||", "a", "b::JSON", "JSON")}};
  for (const auto& [name, body] : macros) {
    const auto* const other = std::ranges::find(jsonb_operator_names, name, &operator_name::in_postgres);
    execute_statement(connection, fmt::format("CREATE TEMP MACRO \"{}\"(a, b) AS {}",
                                              other != std::end(jsonb_operator_names) ? other->in_engine : name, body));
  }
}

}  // namespace moldau::sql::duck
