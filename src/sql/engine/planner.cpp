#include "sql/engine/planner.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "sql/engine/expression_tracer.hpp"
#include "sql/engine/macros.hpp"
#include "sql/engine/planning_types.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/typed/narrow_columns.hpp"
#include "sql/engine/value_rules.hpp"
#include "sql/query/error_text.hpp"

namespace moldau::sql::duck {
namespace {

constexpr std::string_view clock_schema = "memory.moldau_clock";

using owned_schema = owned<duckdb_v2_schema_handle, duckdb_v2_schema_destroy>;

owned_schema bind_statement(duckdb_v2_connection_handle connection, const std::string& text) {
  duckdb_v2_schema_handle columns = nullptr;
  call(duckdb_v2_statement_bind, connection, parse_statement(connection, text), &columns, nullptr);
  return owned_schema(columns);
}

/// Only as much of the type as `traced_value` needs.
column to_traced_column(std::string_view name, duckdb_v2_logical_type_handle type) {
  column out{.name = std::string(name), .kind = type_kind::boolean};
  const auto id = get(duckdb_v2_logical_type_get_id, type);
  if (id == DUCKDB_V2_LOGICAL_TYPE_ID_DOUBLE) out.kind = type_kind::float64;
  if (id == DUCKDB_V2_LOGICAL_TYPE_ID_VARCHAR) out.kind = type_kind::text;
  if (view(get(duckdb_v2_logical_type_get_name, type)) == "JSON") out.kind = type_kind::json;
  if (id == DUCKDB_V2_LOGICAL_TYPE_ID_LIST) out.kind = type_kind::list;
  if (id == DUCKDB_V2_LOGICAL_TYPE_ID_MAP) out.kind = type_kind::map;
  if (id == DUCKDB_V2_LOGICAL_TYPE_ID_STRUCT) out.kind = type_kind::structure;
  if (id == DUCKDB_V2_LOGICAL_TYPE_ID_DECIMAL) out.kind = type_kind::decimal;
  for (std::size_t i = 0; out.kind >= type_kind::decimal && i < get(duckdb_v2_logical_type_get_param_count, type);
       ++i) {
    duckdb_v2_str field{};
    const owned_value parameter(get(duckdb_v2_logical_type_get_param, type, i, &field));
    if (out.kind == type_kind::decimal) {
      (i == 0 ? out.precision : out.scale) = get(duckdb_v2_value_get_utinyint, parameter);
    } else {
      out.children.push_back(to_traced_column(view(field), owned_type(get(duckdb_v2_value_get_type, parameter))));
    }
  }
  return out;
}

/// A batch has no table that `EXPLAIN` could name.
std::string define_batch(std::span<const column> batch) {
  std::vector<std::string> items;
  for (const column& input : batch)
    items.push_back(fmt::format("NULL::{} AS col{}", type_text(input), items.size() + 1));
  return fmt::format("WITH {} AS MATERIALIZED (SELECT {}) ", prepared_query::table_name, fmt::join(items, ", "));
}

}  // namespace

planner::planner(duckdb_v2_connection_handle connection, table_context& context, syntax_trees& syntax)
    : connection_(connection), context_(context), syntax_(syntax) {
  register_planning_types(connection_);
}

void planner::require_macros() {
  if (!has_macros_) define_macros(connection_);
  has_macros_ = true;
}

void planner::define_clocks() {
  execute_statement(connection_, fmt::format("CREATE SCHEMA IF NOT EXISTS {}", clock_schema));
  for (const auto& [name, type] :
       std::initializer_list<std::pair<const char*, const char*>>{{"now", "TIMESTAMPTZ"},
                                                                  {"get_current_timestamp", "TIMESTAMPTZ"},
                                                                  {"transaction_timestamp", "TIMESTAMPTZ"},
                                                                  {"current_localtimestamp", "TIMESTAMP"},
                                                                  {"current_date", "DATE"},
                                                                  {"today", "DATE"},
                                                                  {"get_current_time", "TIMETZ"},
                                                                  {"current_localtime", "TIME"}}) {
    execute_statement(connection_, fmt::format("CREATE OR REPLACE MACRO {0}.{1}() AS '{2}{1}()'::{3}", clock_schema,
                                               name, clock_prefix, type));
  }
}

void planner::set_search_path(std::string_view path) {
  execute_statement(connection_, "SET search_path = " + quote_text(path));
}

/// A `SET` would fail in a transaction that an error has aborted.
void planner::enable_optimizer(bool is_enabled) {
  call(duckdb_v2_config_set_option_text, get(duckdb_v2_connection_get_config, connection_), str("enable_optimizer"),
       str(is_enabled ? "true" : "false"), DUCKDB_V2_SETTING_SCOPE_SESSION);
}

bool planner::succeeds(const std::function<void()>& attempt) {
  const auto done = catch_errors(attempt);
  const std::scoped_lock lock(context_.mutex);
  if (!done && (context_.failure || done.error().code == errc::cancelled)) throw error(done.error());
  return done.has_value();
}

bool planner::binds(const std::string& text) {
  return succeeds([&] { bind_statement(connection_, text); });
}

std::optional<std::string> planner::explain(const std::string& text, const plan_request& request) {
  std::string path;
  if (request.keeps_clock) {
    if (!has_clocks_) define_clocks();
    has_clocks_ = true;
    path = query_text(connection_, "SELECT current_setting('search_path')").text();
    set_search_path(fmt::format("{},{}", path.empty() ? "memory.main" : path, clock_schema));
  }
  // The optimizer would draw conclusions from today's rows.
  enable_optimizer(false);
  std::string out;
  const auto done = catch_errors([&] {
    out =
        query_text(connection_, "EXPLAIN (SQL) " + (request.batch.empty() ? "" : define_batch(request.batch)) + text, 1)
            .text();
  });
  enable_optimizer(true);
  if (request.keeps_clock) set_search_path(path);
  return succeeds([&] { value_or_throw(done); }) ? std::optional(out) : std::nullopt;
}

scanned_table planner::describe(const tree& query) {
  context_.opened.clear();
  std::optional<owned_schema> schema;
  // A function whose arguments are columns can't be bound alone.
  if (!succeeds([&] { schema.emplace(bind_statement(connection_, syntax_.print_query(query))); })) return {};
  if (context_.opened.size() == 1) {
    const auto& [name, source] = context_.opened.front();
    scanned_table out{source->columns(), name};
    for (column& one : out.columns) {
      // No rule is for integers or UUIDs.
      if (context_.narrows_columns && narrow_type_text(one) != type_text(one)) one.kind = type_kind::boolean;
    }
    if (context_.adds_star_probe && !name.empty()) out.columns.push_back({.name = star_probe_name});
    return out;
  }
  const std::string_view function = query["from_table"]["function"]["function_name"].text();
  const bool holds_data = function.empty() || function.starts_with("read_") || function.ends_with("_scan");
  scanned_table out;
  for (std::size_t i = 0; i < get(duckdb_v2_schema_get_count, *schema); ++i) {
    duckdb_v2_str name{};
    const auto type = get(duckdb_v2_schema_get_field, *schema, i, &name);
    out.columns.push_back(to_traced_column(view(name), type));
    if (!holds_data) out.columns.back().content = text_content::words;
  }
  return out;
}

traced_plan planner::trace(const tree& printed, std::span<const column> batch, bool adds_records) {
  return trace_plan(
      syntax_, printed,
      {.describe = [&](const tree& query) { return describe(query); }, .batch = batch, .adds_records = adds_records});
}

std::optional<bound_plan> planner::plan_marked(std::string text, const plan_request& request) {
  const auto explained = explain(text, request);
  const tree printed = explained ? syntax_.parse_query(*explained) : tree();
  if (printed.is_null()) return std::nullopt;
  traced_plan traced = trace(printed, request.batch, false);
  if (number_advice_.empty()) number_advice_ = traced.notes.number_advice;
  if (traced.notes.open_casts != 0) return std::nullopt;
  return bound_plan{std::move(text), printed, std::move(traced)};
}

std::vector<int> planner::list_scales(const bound_plan& of) {
  const owned_schema schema = bind_statement(connection_, of.marked_text);
  std::vector<int> out;
  for (std::size_t i = 0; i < get(duckdb_v2_schema_get_count, schema); ++i) {
    duckdb_v2_str name{};
    const column type = to_traced_column("", get(duckdb_v2_schema_get_field, schema, i, &name));
    out.push_back(type.kind == type_kind::list ? type.children.at(0).scale : type.scale);
  }
  return out;
}

/// The binder stops at the first text that is used as a time. The marked query gets further, to the real mistake.
void planner::throw_hidden_mistake(const std::string& text, const std::string& marked) {
  const auto as_typed = catch_errors([&] { bind_statement(connection_, text); });
  if (as_typed) return;
  const auto as_marked = catch_errors([&] { bind_statement(connection_, marked); });
  if (as_marked) return;
  std::string message = tidy_error_text(as_marked.error().message, "");
  for (std::size_t at = 0; (at = message.find(loose_text_type, at)) != std::string::npos;)
    message.replace(at, loose_text_type.size(), "VARCHAR");
  const bool is_same = as_typed.error().message.starts_with(message.substr(0, message.find('\n')));
  if (!is_same && !message.contains("moldau") && !message.contains("replace_type"))
    throw error{as_marked.error().code, message};
}

std::optional<bound_plan> planner::plan_with_numbers(const tree& query, marking& wanted, const plan_request& request) {
  const auto mark = [&](const marking& how) { return syntax_.print_query(mark_query(syntax_, query, how)); };
  number_advice_.clear();
  for (const bool unites_times : {false, true}) {
    marking tried = {.loosens_text = wanted.loosens_text, .unites_times = unites_times};
    std::set<std::string> failed = {mark(tried)};
    for (const bool prefers_numbers : {false, true}) {
      tried.prefers_numbers = prefers_numbers;
      tried.number_type = number_type_text(0);
      const auto [text, is_new] = failed.insert(mark(tried));
      auto out = is_new ? plan_marked(*text, request) : std::nullopt;
      if (out && out->traced.notes.number_scale > 0) {
        tried.number_type = number_type_text(out->traced.notes.number_scale);
        out = plan_marked(mark(tried), request);
      }
      if (!out) continue;
      wanted = tried;
      return out;
    }
  }
  return std::nullopt;
}

std::optional<bound_plan> planner::plan(const std::string& text, const plan_request& request) {
  const tree query = syntax_.parse_query(text);
  if (query.is_null()) return std::nullopt;
  marking wanted;
  const auto attempt = [&] { return plan_marked(syntax_.print_query(mark_query(syntax_, query, wanted)), request); };
  std::optional<bound_plan> out = request.marks_casts && contains_class(query, "CAST") ? attempt() : std::nullopt;
  // A marker can't stand everywhere, such as around `unnest`.
  if (!out) out = plan_marked(text, request);
  if (!out) {
    require_macros();
    wanted.loosens_text = true;
    out = attempt();
  }
  if (!out) {
    wanted.unites_times = true;
    out = attempt();
  }
  const bool knows_numbers = request.batch.empty() || std::ranges::any_of(request.batch, [](const column& input) {
                               return input.kind == type_kind::text && input.number_scale;
                             });
  if (knows_numbers && (!out || out->traced.notes.needs_numbers)) {
    if (auto computed = plan_with_numbers(query, wanted, request)) out = std::move(computed);
    if (!out && !number_advice_.empty()) throw error{errc::invalid_request, number_advice_};
  }
  if (!out && request.is_whole) throw_hidden_mistake(text, syntax_.print_query(mark_query(syntax_, query, wanted)));
  if (out && !out->traced.notes.cut_decimals.empty()) {
    wanted.widened = out->traced.notes.cut_decimals;
    if (auto widened = attempt()) {
      const std::vector<int> before = request.batch.empty() ? list_scales(*out) : std::vector<int>();
      const std::vector<int> after = before.empty() ? before : list_scales(*widened);
      for (std::size_t i = 0; i < before.size(); ++i) {
        if (after.at(i) > before[i]) widened->earlier_scales[i] = before[i];
      }
      out = std::move(widened);
    }
  }
  if (out && out->traced.notes.is_changed) require_macros();
  if (out) out->is_rebound = wanted.loosens_text || !wanted.widened.empty() || !wanted.number_type.empty();
  return out;
}

traced_plan planner::trace_with_records(const bound_plan& of) {
  return trace(of.printed, {}, true);
}

std::optional<std::set<std::string>> planner::find_stars(const bound_plan& of) {
  // The plan has no stars any more. But only a star passes on a column that the query doesn't know.
  context_.adds_star_probe = true;
  const auto probed = plan_marked(of.marked_text, {});
  context_.adds_star_probe = false;
  if (!probed) return std::nullopt;
  std::set<std::string> out;
  for (const traced_value& one : probed->traced.columns) {
    if (one.origin && one.origin->name == star_probe_name) out.insert(one.origin->source);
  }
  return out;
}

}  // namespace moldau::sql::duck
