#include "sql/engine/adapter.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <stop_token>
#include <utility>
#include <vector>

#include "sql/engine/json_aggregates.hpp"
#include "sql/engine/pivots.hpp"
#include "sql/engine/postgres_macros.hpp"
#include "sql/engine/result_origins.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/value_rules.hpp"

namespace moldau::sql::duck {
namespace {

std::string select_columns(const std::string& query, std::span<const column_origin> columns,
                           std::span<const std::size_t> chosen, const std::set<std::size_t>& unquoted = {}) {
  std::vector<std::string> items;
  for (const std::size_t index : chosen) {
    std::string item = fmt::format("#{}", index + 1);
    if (unquoted.contains(index))
      item = fmt::format("CASE WHEN starts_with({0}::VARCHAR, '\"') THEN {0} ->> '$' ELSE {0}::VARCHAR END", item);
    items.push_back(fmt::format("{} AS {}", item, quote_name(columns[index].name)));
  }
  return fmt::format("SELECT {} FROM ({}\n)", fmt::join(items, ", "), query);
}

bool copies_to_csv(std::span<const std::string_view> tokens) {
  if (!is_one_of(tokens[0], {"copy"})) return false;
  bool is_csv = false;
  for (auto token = tokens.rbegin(); token != tokens.rend() && !is_one_of(*token, {"to"}); ++token) {
    const std::string word = fold_case(*token);
    if (is_one_of(word, {"parquet", "json", "'parquet'", "'json'"})) return false;
    is_csv = is_csv || is_one_of(word, {"csv", "'csv'"}) || word.contains(".csv") || word.contains(".tsv");
  }
  return is_csv;
}

bool creates(std::span<const std::string_view> tokens, std::initializer_list<std::string_view> kinds) {
  const auto kind = std::ranges::find_if_not(tokens, [](std::string_view token) {
    return is_one_of(token, {"create", "or", "replace", "temp", "temporary", "recursive"});
  });
  return kind != tokens.begin() && kind != tokens.end() && is_one_of(*kind, kinds);
}

bool needs_plan(const column& type, bool has_order) {
  if (type.kind == type_kind::json) return type.name != "_value";
  if (type.kind == type_kind::text) return has_order && type.content >= text_content::times;
  return std::ranges::any_of(type.children, [&](const column& child) { return needs_plan(child, has_order); });
}

}  // namespace

statement_adapter::statement_adapter(duckdb_v2_connection_handle connection, table_context& context)
    : connection_(connection), context_(context), syntax_(connection), planner_(connection, context, syntax_) {}

std::string statement_adapter::print(const std::string& text, const bound_plan& plan) {
  return plan.traced.notes.is_changed || plan.is_rebound ? syntax_.print_query(plan.traced.query) : text;
}

void statement_adapter::mark_stars(const bound_plan& plan, std::span<column_origin> origins) {
  const auto starred = planner_.find_stars(plan);
  for (column_origin& one : origins)
    one.has_star = one.has_star || (!one.source.empty() && (!starred || starred->contains(one.source)));
}

std::optional<std::string> statement_adapter::adapt_query(const std::string& text, const plan_request& request,
                                                          result_sink* sink) {
  const auto plan = planner_.plan(text, request);
  if (!plan) return std::nullopt;
  std::string out = print(text, *plan);
  if (!request.batch.empty()) return out;
  if (plan->is_rebound && !planner_.binds(out)) return std::nullopt;
  for (const std::string& warning : plan->traced.notes.warnings) context_.warn(warning);
  if (!plan->traced.notes.cut_decimals.empty())
    context_.warn(
        "a median or percentile in a macro keeps only the digits of its decimal; cast its argument to DOUBLE");

  if (sink != nullptr && sink->takes_records()) {
    const traced_plan carrying = planner_.trace_with_records(*plan);
    std::vector<column_origin> origins = list_origins(carrying);
    mark_stars(*plan, origins);
    const std::vector<std::size_t> chosen = value_or_throw(sink->choose_columns(origins));
    keep_scales(*plan, chosen);
    const bool has_record = std::ranges::max(chosen) >= plan->traced.columns.size();
    return select_columns(has_record ? syntax_.print_query(carrying.query) : out, origins, chosen);
  }
  std::vector<column_origin> origins = list_origins(plan->traced);
  std::vector<std::size_t> hidden = find_revealing_values(origins);
  if (!hidden.empty()) mark_stars(*plan, origins);
  std::erase_if(hidden, [&](std::size_t index) { return !origins[index].has_star; });
  std::set<std::size_t> unquoted;
  for (std::size_t i = 0; (sink != nullptr ? sink->wants_text() : copies_text_) && i < origins.size(); ++i) {
    if (is_mixed(plan->traced.columns[i]) && !plan->traced.columns[i].type->name.empty()) unquoted.insert(i);
  }
  if (hidden.empty() && sink != nullptr) sink->note_origins(origins);
  if (hidden.empty() && unquoted.empty()) {
    earlier_scales_ = plan->earlier_scales;
    return out;
  }
  std::vector<std::size_t> shown;
  for (std::size_t i = 0; i < origins.size(); ++i) {
    if (std::ranges::find(hidden, i) == hidden.end()) shown.push_back(i);
  }
  keep_scales(*plan, shown);
  return select_columns(out, origins, shown, unquoted);
}

void statement_adapter::keep_scales(const bound_plan& plan, std::span<const std::size_t> chosen) {
  for (std::size_t i = 0; i < chosen.size(); ++i) {
    if (plan.earlier_scales.contains(chosen[i])) earlier_scales_[i] = plan.earlier_scales.at(chosen[i]);
  }
}

std::string statement_adapter::resolve_pivot_values(const std::string& text) {
  return resolve_pivots(connection_, syntax_, text, [&](const std::string& type, const std::string& query) {
    const auto plan = planner_.plan(query, {.is_whole = true});
    const owned_result done = start_statement(connection_, fmt::format("CREATE OR REPLACE TEMP TYPE {} AS ENUM ({}\n)",
                                                                       type, plan ? print(query, *plan) : query));
    const std::stop_callback interrupt(context_.stop, [&] { duckdb_v2_connection_interrupt(connection_, nullptr); });
    std::ignore = get(duckdb_v2_result_drain, done);
  });
}

/// A query that uses the view has the view's plan within its own. So the view needs only the right types, and the
/// markers of its casts.
std::string statement_adapter::adapt_view(const std::string& text) {
  const auto plan = planner_.plan(text, {.keeps_clock = true});
  if (!plan) return text;
  return plan->is_rebound ? print(text, *plan) : plan->marked_text;
}

/// A macro has no plan before its call. Its comparisons of text with a time must bind then.
std::string statement_adapter::adapt_macro(const std::string& text) {
  const tree query = syntax_.parse_query(text);
  if (query.is_null()) return text;
  const tree changed = mark_query(syntax_, query, {.converts_operands = true});
  return changed == query ? text : syntax_.print_query(changed);
}

/// An `UPDATE` or `DELETE` doesn't bind while its `WHERE` compares text with a time. The same operands as in a macro
/// help.
std::string statement_adapter::adapt_condition(const std::string& text) {
  constexpr std::string_view select = "SELECT 1 WHERE ";
  int depth = 0;
  for (const std::string_view token : tokenize(connection_, text)) {
    depth += token == "(" ? 1 : token == ")" ? -1 : 0;
    if (depth != 0 || !is_one_of(token, {"where"})) continue;
    const auto end = static_cast<std::size_t>(token.data() - text.data()) + token.size();
    return fmt::format("{} {}", text.substr(0, end),
                       adapt_macro(std::string(select) + text.substr(end)).substr(select.size()));
  }
  return text;
}

/// DuckDB gives no syntax tree for `COPY` or `CREATE`, so their queries are found among the tokens.
std::string statement_adapter::adapt_parts(const std::string& text,
                                           const std::function<std::string(const std::string&)>& adapt_part) {
  const auto tokens = tokenize(connection_, text);
  const bool is_prefix = is_one_of(tokens.at(0), {"describe", "desc", "show", "explain", "insert"});
  std::string out;
  const char* copied = text.data();
  int depth = 0;
  for (std::size_t i = 1; i < tokens.size() && !is_one_of(tokens[i - 1], {"with"}); ++i) {
    depth += tokens[i] == "(" ? 1 : tokens[i] == ")" ? -1 : 0;
    const bool is_last_part =
        depth == 0 && (is_prefix || (is_one_of(tokens[0], {"create"}) && is_one_of(tokens[i - 1], {"as", "table"})));
    if (!starts_query(tokens[i]) || (tokens[i - 1] != "(" && !is_last_part)) continue;
    const std::size_t first = i;
    for (int inner = 0; i + 1 < tokens.size() && (inner > 0 || tokens[i + 1] != ")"); ++i)
      inner += tokens[i + 1] == "(" ? 1 : tokens[i + 1] == ")" ? -1 : 0;
    out.append(copied, tokens[first].data());
    copied = tokens[i].data() + tokens[i].size();
    out += adapt_part(std::string(tokens[first].data(), copied));
  }
  return out.append(copied, text.data() + text.size());
}

std::string statement_adapter::add_postgres_functions(const std::string& text) {
  const auto tokens = tokenize(connection_, text);
  // The session's own macro of such a name takes the place of ours.
  if (creates(tokens, {"macro", "function"})) {
    const auto list = std::ranges::find(tokens, "(");
    if (list != tokens.end() && own_macros_.insert(fold_case(*(list - 1))).second &&
        defined_macros_.contains(fold_case(*(list - 1)))) {
      execute_statement(connection_, "DROP MACRO IF EXISTS temp." + quote_name(*(list - 1)));
    }
  }
  const auto calls = [&](std::string_view name) {
    return !own_macros_.contains(name) &&
           std::ranges::any_of(tokens, [&](std::string_view token) { return is_one_of(token, {name}); });
  };
  define_postgres_macros(connection_, [&](std::string_view name) {
    if (!calls(name)) return false;
    planner_.require_macros();
    defined_macros_.emplace(name);
    return true;
  });
  if (!calls("json_agg") && !calls("jsonb_agg")) return text;
  const auto replace = [&](const std::string& part) {
    const tree query = syntax_.parse_query(part);
    return query.is_null() ? part : syntax_.print_query(replace_json_aggregates(syntax_, query));
  };
  return starts_query(tokens[0]) || tokens[0] == "(" ? replace(text) : adapt_parts(text, replace);
}

std::string statement_adapter::adapt(const std::string& given, const plan_request& request, result_sink* sink) {
  const std::string text = add_postgres_functions(given);
  unplanned_words_.clear();
  earlier_scales_.clear();
  const auto tokens = tokenize(connection_, text);
  if (tokens.empty()) return text;
  copies_text_ = copies_to_csv(tokens);
  if (request.keeps_clock || text.contains("as_time") || text.contains("moldau_")) planner_.require_macros();
  const auto adapt_part = [&](const std::string& part, result_sink* of_part = nullptr, bool is_whole = false) {
    // A query that runs later can't take its columns from today's rows.
    const std::string resolved = request.keeps_clock ? part : resolve_pivot_values(part);
    plan_request wanted = request;
    wanted.is_whole = is_whole && request.batch.empty();
    const auto adapted = adapt_query(resolved, wanted, of_part);
    if (!adapted) note_unplanned(part);
    if (of_part == nullptr) earlier_scales_.clear();
    return adapted.value_or(resolved);
  };
  if (creates(tokens, {"view"})) return adapt_parts(text, [&](const std::string& part) { return adapt_view(part); });
  if (creates(tokens, {"macro", "function"}))
    return adapt_parts(text, [&](const std::string& part) { return adapt_macro(part); });
  switch (get(duckdb_v2_sql_statement_get_type, parse_statement(connection_, text))) {
    case DUCKDB_V2_STATEMENT_TYPE_SELECT:
      if (is_one_of(tokens[0], {"describe", "desc", "show"})) break;
      return adapt_part(text, sink, true);
    case DUCKDB_V2_STATEMENT_TYPE_UPDATE:
    case DUCKDB_V2_STATEMENT_TYPE_DELETE:
    case DUCKDB_V2_STATEMENT_TYPE_MERGE_INTO: {
      // The plan finds the rows with a query.
      auto plan = planner_.explain(text, request);
      const std::string converted = plan ? text : adapt_condition(text);
      if (converted != text) plan = planner_.explain(converted, request);
      if (!plan) return converted;
      const std::string adapted = adapt_parts(*plan, [&](const std::string& part) {
        return adapt_query(part, {.marks_casts = false}, nullptr).value_or(part);
      });
      return adapted == plan ? converted : adapted;
    }
    case DUCKDB_V2_STATEMENT_TYPE_TRANSACTION:
      planner_.forget_macros();
      break;
    case DUCKDB_V2_STATEMENT_TYPE_MULTI:
      if (starts_query(tokens[0]) || tokens[0] == "(") return adapt_part(text, sink, true);
      break;
    default:
      break;
  }
  return adapt_parts(text, adapt_part);
}

void statement_adapter::note_unplanned(const std::string& text) {
  for (const std::string_view token : tokenize(connection_, text))
    unplanned_words_.insert(fold_case(token.starts_with('"') ? token.substr(1, token.size() - 2) : token));
}

void statement_adapter::warn_of_unplanned_words() {
  const auto has_any = [&](std::initializer_list<const char*> words) {
    return std::ranges::any_of(words, [&](const char* word) { return unplanned_words_.contains(word); });
  };
  const bool has_order = has_any({"<", "<=", ">", ">=", "between", "order", "min", "max", "arg_min", "arg_max"});
  std::set<std::string> names;
  for (const auto& [name, source] : context_.opened) {
    for (const column& one : source->columns()) {
      if (unplanned_words_.contains(fold_case(one.name)) && needs_plan(one, has_order))
        names.insert(quote_name(one.name));
    }
  }
  if (!names.empty()) {
    context_.warn(
        fmt::format("this statement compares {} as plain text, so its result may be wrong; cast such a column to the "
                    "type that you mean, as in created::TIMESTAMPTZ or price::DOUBLE",
                    fmt::join(names, " and ")));
  }
  if (!context_.opened.empty() && has_any({"exclude"}) && !has_any({"_value"}))
    context_.warn("the column _value may still show the excluded fields; exclude it too");
}

}  // namespace moldau::sql::duck
