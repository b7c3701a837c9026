#include "sql/views/plan.hpp"

#include <fmt/ranges.h>

#include <algorithm>

#include "sql/query/enum_lists.hpp"
#include "sql/query/error_text.hpp"
#include "sql/query/names.hpp"
#include "sql/query/source_types.hpp"
#include "sql/views/errors.hpp"
#include "sql/views/planner/translator.hpp"

namespace moldau::views {
namespace {

/// With `optimizers`, a list in SQL, all others are off.
std::unique_ptr<sql::engine> open_planning_engine(sql::engine_options options, const std::string& time_zone,
                                                  std::string_view optimizers = {}) {
  options.lock = sql::engine_lock{.memory_bytes = std::uint64_t{256} << 20U};
  options.startup = {"SET GLOBAL TimeZone = " + sql::quote_text(time_zone)};
  if (!optimizers.empty()) {
    options.startup.push_back(fmt::format(
        "SET VARIABLE disabled = (SELECT string_agg(name, ',') FROM duckdb_optimizers() WHERE name NOT IN ({}))",
        optimizers));
    options.startup.emplace_back("SET disabled_optimizers = getvariable('disabled')");
  }
  return value_or_throw(sql::open_engine(options));
}

/// DuckDB's bound plan, as SQL over an empty table for each input.
std::string explain_query(const std::string& query, std::span<const bound_input> inputs, const std::string& time_zone) {
  // Other optimizers would see that the tables are empty, or choose operators that SQL can't express. Now and then
  // these do so too, and a plan with more joins has to serve.
  result<std::vector<std::vector<std::string>>> explained;
  for (const char* const optimizers : {"'filter_pushdown', 'unused_columns', 'deliminator'", "'unused_columns'"}) {
    const auto engine = open_planning_engine({}, time_zone, optimizers);
    for (std::size_t i = 0; i < inputs.size(); ++i) {
      std::vector<std::string> columns;
      for (const sql::column& column : inputs[i].table->columns())
        columns.push_back(sql::quote_name(column.name) + " " + sql::type_text(column));
      value_or_throw(
          engine->fetch_texts(fmt::format("CREATE TABLE {} ({})", input_table_name(i), fmt::join(columns, ", "))));
    }
    // This defines the macros that the query calls.
    if (const std::string text = sql::fold_case(query);
        text.contains("to_char") || text.contains("date_bin") || text.contains("initcap") || text.contains("jsonb"))
      static_cast<void>(engine->rewrite(query));
    explained = engine->fetch_texts("EXPLAIN (SQL) " + query);
    if (!explained) continue;
    // A function that `replace_clock` doesn't know would leave the time of the planning in the plan.
    if (explained != engine->fetch_texts("EXPLAIN (SQL) " + query))
      refuse("call a function that reads the clock in this way", "compare a row's time with now()");
    break;
  }
  return value_or_throw(std::move(explained)).at(0).back();
}

void choose_key(const planned_node& last, plan& to) {
  if (last.unique_keys.empty()) {
    to.key = last.is_append_only ? key_kind::none : key_kind::row_id;
    to.explanation.emplace_back(last.is_append_only
                                    ? "key: none, because rows are only added"
                                    : "key: _id, a digest of the row, because no columns are known to be unique");
    return;
  }
  to.key = key_kind::columns;
  to.key_columns = *std::ranges::min_element(last.unique_keys, {}, &column_list::size);
  std::vector<std::string_view> names;
  for (const std::size_t column : to.key_columns) names.push_back(to.columns.at(column).name);
  to.explanation.push_back(names.empty() ? "key: _id, a constant, because there is at most one row"
                                         : fmt::format("key: {}", fmt::join(names, ", ")));
}

bool is_stateless(std::span<const planned_node> nodes, std::span<const view_input> inputs) {
  // A topic has one position, so it can't be read again only as a table.
  for (const view_input& input : inputs) {
    if (std::ranges::any_of(inputs, [&](const view_input& other) {
          return other.mode != input.mode && sql::fold_case(other.request.name) == sql::fold_case(input.request.name);
        }))
      return false;
  }
  std::vector<bool> has_records;
  const auto reads_records = [&](std::size_t input) -> bool { return has_records[input]; };
  for (const planned_node& one : nodes) {
    const bool is_reached = one.kind == node_kind::input ? inputs[one.source].mode == input_mode::records
                                                         : std::ranges::any_of(one.inputs, reads_records);
    const bool passes_on = one.kind == node_kind::join
                               ? one.is_lookup && !one.remembers_matches && !reads_records(one.inputs[1])
                               : one.kind <= node_kind::union_all && std::ranges::all_of(one.inputs, reads_records);
    if (is_reached && !passes_on) return false;
    has_records.push_back(is_reached);
  }
  return has_records.back();
}

/// The user's tables, and each input under its `input_table_name`.
class planning_catalog final : public sql::catalog {
 public:
  explicit planning_catalog(sql::catalog& topics) : topics_(topics) {}

  result<std::vector<std::string>> list_tables() override { return topics_.list_tables(); }
  bool is_table_name(const std::string& name) const override {
    return inputs.contains(name) || topics_.is_table_name(name);
  }
  result<std::shared_ptr<const sql::table>> open(const sql::table_request& request) override {
    const auto found = inputs.find(request.name);
    return found == inputs.end() ? topics_.open(request) : found->second.table;
  }

  std::map<std::string, bound_input> inputs;

 private:
  sql::catalog& topics_;
};

/// `query` has the inputs' tables and the clock's marker. The result lacks its `omitted` columns.
plan plan_columns(sql::engine& engine, const sql_syntax& syntax, const std::string& query,
                  std::vector<bound_input> inputs, std::span<const std::string> names, const std::vector<bool>& omitted,
                  const std::string& time_zone) {
  plan out{.time_zone = time_zone};
  sql::unique_names unique;
  std::vector<std::size_t> places;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (omitted[i]) continue;
    out.columns.push_back({unique.add(names[i])});
    places.push_back(i + 1);
  }
  const std::string chosen =
      places.size() == names.size() ? query : fmt::format("SELECT #{} FROM ({})", fmt::join(places, ", #"), query);

  graph nodes(engine);
  const syntax_tree bound = syntax.parse_query(explain_query(chosen, inputs, time_zone));
  const std::vector<planned_node> planned = nodes.finish(translator(syntax, nodes, inputs, time_zone).translate(bound));
  const planned_node& last = planned.back();
  if (last.origin == node_origin::lookup) refuse("read only lookup()", "join it with a topic, or use latest()");
  if (last.types.size() != places.size()) throw std::invalid_argument("it has other columns than the query");

  for (bound_input& input : inputs) out.inputs.push_back(std::move(input.input));
  for (std::size_t i = 0; i < places.size(); ++i) out.columns[i].type = last.types[i];
  choose_key(last, out);
  out.is_stateless = out.key == key_kind::none && is_stateless(planned, out.inputs);
  out.order = find_result_order(syntax.parse_query(query), names, omitted);
  for (const planned_node& one : planned) {
    out.uses_clock |= one.kind == node_kind::clock;
    if (!one.description.empty()) out.explanation.push_back(one.description);
  }
  if (out.key == key_kind::row_id)
    out.explanation.push_back(
        fmt::format("result: keeps each row's digest{}", last.grows ? "; it grows for ever" : ""));
  out.operators = write_nodes({planned.begin(), planned.end()});
  return out;
}

/// For each of the result's `names`: its enum type, its source type, or an empty text.
std::vector<std::string> find_declared_types(sql::engine& engine, const sql_syntax& syntax, const std::string& query,
                                             std::span<const bound_input> inputs, std::span<const std::string> names) {
  std::vector<std::string> out;
  const auto has_any = [](const bound_input& input) {
    return std::ranges::any_of(input.table->columns(), [](const sql::column& one) {
      return !sql::enum_type_of(sql::item_or_self(one)).empty() || !sql::source_type_of(one).empty();
    });
  };
  if (std::ranges::any_of(inputs, has_any)) {
    const syntax_tree answer = syntax.parse_query(value_or_throw(engine.rewrite(fmt::format(
        "SELECT CASE WHEN 'moldau:{}' IS NOT NULL THEN COLUMNS(*) END FROM ({}\n)", sql::enum_marker, query))));
    const syntax_tree& items = answer.at("select_list");
    for (const syntax_tree& item : items) {
      // The result lacks a `_value` that would show an excluded field.
      if (items.size() > names.size() && text_of(item, "alias").starts_with("_value") &&
          (out.size() >= names.size() || !names[out.size()].starts_with("_value"))) {
        continue;
      }
      std::string& type = out.emplace_back();
      std::ignore = has_object(item, [&](const syntax_tree& part) {
        if (const std::string text(text_of(part, "text")); sql::is_enum_type(text) || sql::is_source_type(text))
          type = text;
        return false;
      });
    }
  }
  out.resize(names.size());
  return out;
}

/// The column's type in the plan. `declared` is from `find_declared_types`.
std::string add_declared_type(const std::string& type, const std::string& declared) {
  if (sql::is_enum_type(declared)) return type == sql::enum_storage_type(declared) ? declared : type;
  // The header has no names for these two.
  if (type == "UUID" || type == "SMALLINT") return sql::with_source_comment(type, type);
  const bool is_whole = type == "BIGINT" || type == "HUGEINT" || type == "DECIMAL(38,0)";
  const bool suits = sql::count_integer_bits(declared) > 0 ? is_whole : !declared.empty() && type == "VARCHAR";
  return suits && declared != type ? sql::with_source_comment(type, declared) : type;
}

plan make_plan(sql::catalog& topics, const std::string& text, const std::string& time_zone,
               const warning_handler& warn) {
  planning_catalog tables(topics);
  std::set<std::string> warnings;
  const auto engine = open_planning_engine(
      {.tables = &tables, .on_warning = [&](std::string_view one) { warnings.emplace(one); }}, time_zone);
  const sql_syntax syntax(*engine);
  syntax_tree query = syntax.parse_query(text);
  check_query(syntax, query);
  std::vector<bound_input> inputs = bind_inputs(syntax, topics, query);
  if (inputs.empty()) refuse("do without a topic", "name one after FROM");
  // This reports a mistake in the user's own words, and gives the names that an ad-hoc query would have.
  auto described = engine->fetch_texts("DESCRIBE\n" + value_or_throw(engine->rewrite(text)));
  if (!described) described.error().message = sql::tidy_error_text(described.error().message, text);
  std::vector<std::string> names;
  for (const auto& row : value_or_throw(std::move(described))) names.push_back(row.at(0));
  std::vector<bool> omitted = find_record_columns(query, inputs, names);
  for (const std::string& warning : warnings) warn(warning);

  // The rules for text and JSON print the query anew. The inputs' own names keep `lookup` and `latest` apart meanwhile.
  for (std::size_t i = 0; i < inputs.size(); ++i) tables.inputs.emplace(input_table_name(i), inputs[i]);
  replace_clock(syntax, query, "now()");
  break_ties(syntax, query, [&] {
    const auto rewritten = engine->rewrite(syntax.print_query(query));
    return rewritten && engine->fetch_texts("DESCRIBE\n" + *rewritten);
  });
  const std::vector<std::string> declared =
      find_declared_types(*engine, syntax, syntax.print_query(query), inputs, names);
  query = syntax.parse_query(value_or_throw(engine->rewrite(syntax.print_query(query))));
  inputs = bind_inputs(syntax, tables, query);
  for (bound_input& input : inputs) input = tables.inputs.at(input.input.request.name);
  replace_clock(syntax, query, clock_marker);

  const std::string marked = syntax.print_query(query);
  const auto plan_result = [&] {
    plan made = plan_columns(*engine, syntax, marked, inputs, names, omitted, time_zone);
    auto column = made.columns.begin();
    for (std::size_t i = 0; i < names.size(); ++i) {
      if (omitted[i]) continue;
      column->type = add_declared_type(column->type, declared[i]);
      ++column;
    }
    return made;
  };
  plan out = plan_result();
  // The `_key` of a star stays if the view then gets a key.
  const auto key = static_cast<std::size_t>(std::ranges::find(names, "_key") - names.begin());
  if (out.key != key_kind::row_id || key == names.size() || !omitted[key]) return out;
  omitted[key] = false;
  plan keyed = plan_result();
  return keyed.key == key_kind::columns ? keyed : out;
}

}  // namespace

result<plan> plan_view(sql::catalog& tables, const std::string& query, const std::string& time_zone,
                       const warning_handler& warn) {
  return catch_errors(errc::invalid_request, "a view can't run this query, because its plan has an unknown form",
                      [&] { return make_plan(tables, query, time_zone, warn); });
}

}  // namespace moldau::views
