#include "mongodb/debezium/field_rules.hpp"

#include "core/values/field_path.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// The result of following a rule's path along a field's name.
struct path_match {
  /// The name is the rule's field, or lies inside it.
  bool is_hit = false;
  std::string new_name = {};
  /// The rest of the path, if the rule's field may lie inside the named one.
  std::string_view inner_path = {};
};

path_match match_path(std::string_view path, const std::string& replacement, std::string_view name, bool is_dotted) {
  const char separator = is_dotted ? '.' : '\0';
  for (std::string_view rest = name; !rest.empty();) {
    const std::string_view part = take_until(rest, separator);
    const auto start = static_cast<std::size_t>(part.data() - name.data());
    std::string_view inner = path;
    if (part != values::take_field_name(inner)) {
      const bool is_index = start > 0 && part.find_first_not_of("0123456789") == std::string_view::npos;
      if (!is_index) return {};
      continue;
    }
    path = inner;
    if (!path.empty()) continue;
    if (replacement.empty()) return {.is_hit = true};
    return {.is_hit = true, .new_name = std::string(name).replace(start, part.size(), replacement)};
  }
  return {.inner_path = name.empty() ? "" : path};
}

result<void> apply_path(bson_builder& to, const bson_view& from, std::string_view path, const std::string& replacement,
                        bool is_dotted) {
  std::vector<std::pair<std::string, bson_view>> renamed;
  for (const bson_view& one : from) {
    path_match match =
        from.is_array() ? path_match{.inner_path = path} : match_path(path, replacement, one.name, is_dotted);
    if (match.is_hit) {
      if (!match.new_name.empty()) renamed.emplace_back(std::move(match.new_name), one);
    } else if (match.inner_path.empty() || !one.has_fields()) {
      to.add(one);
    } else {
      MOLDAU_TRY(apply_path(to.open(one.name, one.type), one, match.inner_path, replacement, false));
      to.close();
    }
  }
  for (const auto& [name, content] : renamed) {
    if (from[name]) return bad_data("field.renames: the document already has a field " + name);
    to.add(name, content);
  }
  return {};
}

result<field_rule> parse_field_rule(std::string_view key, std::string_view entry) {
  const bool is_rename = key == "field.renames";
  std::string_view path = is_rename ? take_until(entry, ':') : std::exchange(entry, {});
  std::string pattern = "(?i)";
  for (const char* after : {"\\.", ""}) {
    for (const char one : take_until(path, '.')) pattern += one == '*' ? std::string(".*") : std::string(1, one);
    pattern += after;
  }
  auto compiled = values::java_pattern::compile(pattern);
  if (!compiled || trim(path).empty() || (is_rename && trim(entry).empty())) {
    return bad_setting(key, std::string("Each entry must be database.collection.field") + (is_rename ? ":name" : ""));
  }
  return field_rule{*std::move(compiled), std::string(trim(path)), std::string(trim(entry))};
}

}  // namespace

result<std::string> field_rule::apply(const bson_view& document, bool has_dotted_names) const {
  bson_builder out;
  MOLDAU_TRY(apply_path(out, document, path, new_name, has_dotted_names));
  return out.finish();
}

std::string field_rule::apply_to_name(std::string_view dotted) const {
  const path_match match = match_path(path, new_name, dotted, true);
  return match.is_hit ? match.new_name : std::string(dotted);
}

result<std::vector<field_rule>> read_field_rules(const settings& with) {
  std::vector<field_rule> out;
  for (const std::string_view key : {"field.exclude.list", "field.blacklist", "field.renames"}) {
    for (const std::string& entry : with.list(key)) {
      MOLDAU_TRY_ASSIGN(field_rule rule, parse_field_rule(key, entry));
      rule.entry = entry;
      out.push_back(std::move(rule));
    }
  }
  return out;
}

}  // namespace moldau::connectors::mongodb
