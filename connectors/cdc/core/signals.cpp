#include "cdc/core/signals.hpp"

#include <filesystem>
#include <fstream>
#include <set>

#include "core/values/json.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::size_t signal_file_size_max = std::size_t{16} << 20U;

/// `pattern` is a name of the table, with or without quotes, or a regular expression.
result<bool> names_table(const value& pattern, const table_names& table) {
  if (pattern.text().empty()) return fatal("A table's name must be a string that isn't empty");
  if (std::ranges::find(table, without_quotes(pattern.text())) != table.end()) return true;
  if (pattern.text().contains('"')) return false;
  MOLDAU_TRY_ASSIGN(const pattern_list compiled, pattern_list::compile(pattern.text()));
  for (const std::string& name : table) {
    MOLDAU_TRY_ASSIGN(const bool is_match, compiled.matches(name));
    if (is_match) return true;
  }
  return false;
}

result<void> check_member(const value& data, std::string_view name, value_kind kind) {
  if (data[name].is_null() || data[name].kind() == kind) return {};
  return fatal(std::string(name) + (kind == value_kind::array ? " must be an array" : " must be a string"));
}

result<void> apply_conditions(const value& data, const std::vector<table_names>& captured, requested_tables& order) {
  std::set<std::string> filtered;
  for (const value& condition : data["additional-conditions"].items()) {
    if (condition["filter"].kind() != value_kind::string) return fatal("An additional condition needs a filter");
    const std::string name(condition["data-collection"].text());
    bool is_known = false;
    bool is_used = false;
    for (const table_names& one : captured) {
      MOLDAU_TRY_ASSIGN(const bool is_match, names_table(condition["data-collection"], one));
      if (!is_match) continue;
      is_known = true;
      const auto request = std::ranges::find(order.requests, one.front(), &snapshot_request::table);
      if (request == order.requests.end()) continue;
      is_used = true;
      if (filtered.insert(one.front()).second) request->filter = trim(condition["filter"].text());
    }
    // Without its condition, the table that was meant would be sent whole.
    if (!is_known) return fatal("The additional condition for " + name + " matches no captured table");
    if (!is_used) order.unmatched.push_back(name);
  }
  return {};
}

std::string read_start(std::fstream& file, std::size_t size_max) {
  std::string out;
  for (char one = 0; out.size() < size_max && file.get(one);) out += one;
  file.clear();
  return out;
}

}  // namespace

std::string without_quotes(std::string_view name) {
  std::string out(name);
  std::erase_if(out, [](char letter) { return letter == '"' || letter == '`'; });
  return out;
}

result<value> signal_data(const value& signal) {
  value out = signal["data"];
  if (out.kind() == value_kind::string) {
    if (trim(out.text()).empty()) return value();
    MOLDAU_TRY_ASSIGN(out, values::parse_json(out.text()));
  }
  if (!out.is_null() && out.kind() != value_kind::map) return fatal("Its data must be a JSON object");
  if (!out["type"].is_null() && !equals_without_case(out["type"].text(), "incremental")) {
    return fatal("Only snapshots of the type incremental are supported");
  }
  return out;
}

result<requested_tables> parse_execute_signal(const value& data, const std::vector<table_names>& captured) {
  if (data["data-collections"].items().empty()) return fatal("data-collections must be an array of tables");
  MOLDAU_TRY(check_member(data, "additional-conditions", value_kind::array));
  MOLDAU_TRY(check_member(data, "additional-condition", value_kind::string));
  MOLDAU_TRY(check_member(data, "surrogate-key", value_kind::string));
  requested_tables out;
  for (const value& pattern : data["data-collections"].items()) {
    bool is_used = false;
    for (const table_names& one : captured) {
      MOLDAU_TRY_ASSIGN(const bool is_match, names_table(pattern, one));
      is_used = is_used || is_match;
      if (!is_match || std::ranges::find(out.requests, one.front(), &snapshot_request::table) != out.requests.end())
        continue;
      // Debezium 2 has one condition for all tables.
      out.requests.push_back({.table = one.front(),
                              .filter = std::string(trim(data["additional-condition"].text())),
                              .surrogate_key = std::string(data["surrogate-key"].text())});
    }
    if (!is_used) out.unmatched.emplace_back(pattern.text());
  }
  MOLDAU_TRY(apply_conditions(data, captured, out));
  return out;
}

result<bool> stops_table(const value& data, const table_names& table) {
  MOLDAU_TRY(check_member(data, "data-collections", value_kind::array));
  for (const value& pattern : data["data-collections"].items()) {
    MOLDAU_TRY_ASSIGN(const bool is_match, names_table(pattern, table));
    if (is_match) return true;
  }
  return data["data-collections"].items().empty();
}

result<std::vector<value>> signal_file::read() {
  read_.clear();
  std::vector<value> out;
  std::error_code unused;
  const std::filesystem::file_type type = std::filesystem::status(path_, unused).type();
  if (type == std::filesystem::file_type::not_found) return out;
  std::fstream file;
  if (type == std::filesystem::file_type::regular) file.open(path_, std::ios::in | std::ios::out | std::ios::binary);
  if (!file.is_open()) return fatal(path_ + " must be a file that the worker can read and write");
  std::string text = read_start(file, signal_file_size_max);
  if (text.size() == signal_file_size_max) return fatal(path_ + " is too large");
  std::size_t number = 0;
  for (std::string_view rest = text; !rest.empty();) {
    ++number;
    const std::string_view line = trim(take_until(rest, '\n'));
    if (line.empty()) continue;
    const value one = values::parse_json(line).value_or(value());
    if (one["type"].text().empty() || one["id"].is_null()) {
      return fatal("Line " + std::to_string(number) + " of " + path_ + " is no JSON object with an id and a type");
    }
    out.push_back(one);
  }
  if (!out.empty()) read_ = std::move(text);
  return out;
}

result<void> signal_file::erase_read() {
  const std::string erased = std::exchange(read_, {});
  if (erased.empty()) return {};
  std::fstream file(path_, std::ios::in | std::ios::out | std::ios::binary);
  // The file has been replaced.
  if (read_start(file, erased.size()) != erased) return {};
  if (!(file.seekp(0) << std::string(erased.size(), ' ') << std::flush)) return fatal(path_ + " can't be written");
  return {};
}

}  // namespace moldau::connectors::cdc
