#include <fmt/ranges.h>

#include <algorithm>

#include "sql/query/names.hpp"
#include "sql/views/errors.hpp"
#include "sql/views/planner/bind_query.hpp"

namespace moldau::views {
namespace {

constexpr std::string_view file_remedy = "write the file into a topic first, with moldau sql --into";

class input_binder {
 public:
  input_binder(const sql_syntax& syntax, sql::catalog& tables) : syntax_(syntax), tables_(tables) {}

  /// `defined` has the names of the enclosing `WITH` clauses, which hide topics.
  void bind(syntax_tree& tree, const std::set<std::string>& defined) {
    if (!tree.is_structured()) return;
    if (tree.contains("cte_map")) return bind_query(tree, defined);
    if (text_of(tree, "type") == "BASE_TABLE") return bind_name(tree, defined);
    if (text_of(tree, "type") == "TABLE_FUNCTION" && bind_function(tree)) return;
    for (syntax_tree& child : tree) bind(child, defined);
  }

  std::vector<bound_input> inputs;

 private:
  void bind_query(syntax_tree& query, std::set<std::string> defined) {
    for (syntax_tree& entry : query["cte_map"]["map"]) {
      bind(entry["value"], defined);
      defined.insert(sql::fold_case(text_of(entry, "key")));
    }
    for (const auto& member : query.items()) {
      if (member.key() != "cte_map") bind(member.value(), defined);
    }
  }

  void bind_name(syntax_tree& table, const std::set<std::string>& defined) {
    const auto path = table.at("qualified_name").at("path").get<std::vector<std::string>>();
    if (path.size() == 1 && defined.contains(sql::fold_case(path[0]))) return;
    const std::string name = fmt::format("{}", fmt::join(path, "."));
    if (!tables_.is_table_name(name)) refuse(fmt::format("read the file '{}'", name), file_remedy);
    replace(table, path.back(), {.name = name, .is_plain_name = true}, input_mode::records);
  }

  /// Returns whether the function reads a topic.
  bool bind_function(syntax_tree& table) {
    const std::string function = function_name(table.at("function"));
    if (is_any_of(function, {"unnest", "range", "generate_series", "json_each", "json_tree"})) return false;
    if (function == "tail") refuse("call tail()", "use ORDER BY _timestamp DESC LIMIT 10");
    if (function.starts_with("read_") || function == "json_files")
      refuse(fmt::format("read a file with {}()", function), file_remedy);
    if (!is_any_of(function, {"topic", "latest", "lookup"}))
      refuse(fmt::format("read from {}()", function), "it reads topics, VALUES, unnest, range and json_each");
    const input_mode mode = function == "topic"    ? input_mode::records
                            : function == "latest" ? input_mode::latest
                                                   : input_mode::lookup;
    sql::table_request request{.view = mode == input_mode::records ? sql::table_view::all : sql::table_view::latest};
    for (const syntax_tree& argument : table["function"].at("arguments")) {
      syntax_tree value = argument.at("expression");
      std::string option = sql::fold_case(text_of(argument, "name"));
      if (text_of(value, "type") == "COMPARE_EQUAL" && value.at("left").contains("column_names")) {
        option = sql::fold_case(value["left"]["column_names"].back().get<std::string>());
        value = syntax_tree(value.at("right"));
      }
      while (text_of(value, "class") == "CAST") value = syntax_tree(value.at("child"));
      // The engine adds it to the call that stands for a plain name.
      if (option == "called_by") continue;
      if (option == "columns") {
        request.columns = read_columns(value);
        continue;
      }
      if (text_of(value, "class") != "CONSTANT" || !is_any_of(option, {"", "name", "key_type", "value_type"})) {
        refuse(fmt::format("compute the arguments of {}()", function),
               fmt::format("write them in single quotes, as in {}('orders', key_type := 'int64')", function));
      }
      (option == "key_type"     ? request.key_type
       : option == "value_type" ? request.value_type
                                : request.name) = text_of(value.at("literal"), "text");
    }
    replace(table, function, request, mode);
    return true;
  }

  std::vector<sql::column> read_columns(const syntax_tree& value) {
    const auto refuse_columns = [] {
      refuse("compute its columns", "write them out, as in columns = {'id': 'BIGINT', 'created': 'TIMESTAMPTZ'}");
    };
    std::vector<sql::column> out;
    // The engine prints an empty text for a call without any.
    if (text_of(value, "class") == "CONSTANT" && text_of(value.at("literal"), "text").empty()) return out;
    if (function_name(value) != "struct_pack") refuse_columns();
    for (const syntax_tree& entry : value.at("arguments")) {
      const syntax_tree& type = entry.at("expression");
      if (text_of(type, "class") != "CONSTANT") refuse_columns();
      out.push_back(
          value_or_throw(syntax_.engine().declare_column(text_of(entry, "name"), text_of(type.at("literal"), "text"))));
    }
    return out;
  }

  void replace(syntax_tree& table, const std::string& default_alias, const sql::table_request& request,
               input_mode mode) {
    auto opened = value_or_throw(tables_.open(request));
    if (mode == input_mode::records && opened->has_current_rows()) mode = input_mode::latest;
    const auto known = std::ranges::find_if(inputs, [&](const bound_input& other) {
      const sql::table_request& asked = other.input.request;
      return other.input.mode == mode && asked.name == request.name && asked.view == request.view &&
             asked.key_type == request.key_type && asked.value_type == request.value_type &&
             std::ranges::equal(asked.columns, request.columns, [](const sql::column& a, const sql::column& b) {
               return a.name == b.name && sql::type_text(a) == sql::type_text(b);
             });
    });
    const auto index = static_cast<std::size_t>(known - inputs.begin());
    if (known == inputs.end()) inputs.push_back({{request, mode}, std::move(opened)});
    syntax_tree named = syntax_.parse_query("FROM " + input_table_name(index)).at("from_table");
    named["alias"] = text_of(table, "alias").empty() ? default_alias : text_of(table, "alias");
    named["column_name_alias"] = table.at("column_name_alias");
    table = std::move(named);
  }

  const sql_syntax& syntax_;
  sql::catalog& tables_;
};

/// The result's names from its first star to its last one.
std::span<const std::string> find_starred_names(const syntax_tree& query, std::span<const std::string> names) {
  const auto items = query.value("select_list", std::vector<syntax_tree>());
  const auto is_star = [](const syntax_tree& item) { return text_of(item, "class") == "STAR"; };
  const auto before = static_cast<std::size_t>(std::ranges::find_if(items, is_star) - items.begin());
  const auto after = static_cast<std::size_t>(std::find_if(items.rbegin(), items.rend(), is_star) - items.rbegin());
  if (before == items.size() || before + after > names.size()) return names.first(0);
  return names.subspan(before, names.size() - before - after);
}

}  // namespace

std::string input_table_name(std::size_t index) {
  return fmt::format("moldau_table_{}", index);
}

std::vector<bool> find_record_columns(const syntax_tree& query, std::span<const bound_input> inputs,
                                      std::span<const std::string> names) {
  std::set<std::string> wanted;
  std::ignore = has_object(query, [&](const syntax_tree& part) {
    for (const syntax_tree& item : part.value("select_list", syntax_tree::array())) {
      wanted.insert(sql::fold_case(text_of(item, "alias")));
      if (item.contains("column_names") && text_of(item, "alias").empty())
        wanted.insert(sql::fold_case(item["column_names"].back().get<std::string>()));
    }
    return false;
  });
  // Another view's columns are all its own.
  for (const bound_input& input : inputs) {
    const std::vector<sql::column>& columns = input.table->columns();
    if (std::ranges::count(columns, "_headers", &sql::column::name) > 0) continue;
    for (const sql::column& column : columns) wanted.insert(column.name);
  }
  const std::span<const std::string> starred = find_starred_names(query, names);
  std::vector<bool> out;
  for (const std::string& name : names) {
    const bool is_starred = &name >= starred.data() && &name < starred.data() + starred.size();
    const bool is_repeated = is_starred && std::ranges::count(names, name) > std::ranges::count(starred, name);
    out.push_back((is_repeated || !wanted.contains(name)) &&
                  is_any_of(name, {"_partition", "_offset", "_timestamp", "_key", "_operation", "_headers", "_value"}));
  }
  if (std::ranges::count(out, false) == 0) out.flip();
  return out;
}

std::vector<bound_input> bind_inputs(const sql_syntax& syntax, sql::catalog& tables, syntax_tree& query) {
  input_binder binder(syntax, tables);
  binder.bind(query, {});
  return std::move(binder.inputs);
}

}  // namespace moldau::views
