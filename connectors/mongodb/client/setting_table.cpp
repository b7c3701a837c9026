#include "mongodb/client/setting_table.hpp"

#include "common/sql/url_parameters.hpp"
#include "mongodb/bson/json.hpp"

namespace moldau::connectors::mongodb {

void declare(config_definition& into, std::span<const setting> table) {
  for (const setting& one : table) {
    connect::config_key& key = into.emplace_back();
    key.name = one.name;
    key.type = one.type;
    key.doc = one.doc;
    if (!one.default_value.empty()) key.default_value = std::string(one.default_value);
    if (one.type == config_type::int32) key.least = 0;
    key.ignores_case = true;
    for (const std::string_view choice : sql::split_words(one.choices)) key.choices.emplace_back(choice);
    // The plug-in interface doesn't carry the choices to the reference.
    if (!key.choices.empty()) key.doc += ". Values: " + cdc::join(key.choices, ", ");
    if (!key.choices.empty() && one.default_value.empty()) key.choices.emplace_back();
  }
}

void declare(config_definition& into, std::span<const refused_setting> table) {
  for (const refused_setting& one : table) {
    connect::config_key& key = into.emplace_back();
    key.name = one.name;
    key.importance = connect::importance::low;
    key.doc = one.harmless.empty() ? "Not supported. " : "Only " + std::string(one.harmless) + " is supported. ";
    key.doc += one.note;
    key.check = [&one](std::string_view text) {
      return std::string(trim(text).empty() || equals_without_case(trim(text), one.harmless) ? "" : one.note);
    };
  }
}

std::unexpected<error> bad_setting(std::string_view name, std::string_view why) {
  return fail(errc::invalid_config, std::string(name).append(": ").append(why));
}

std::vector<config_mistake> mistakes_of(const error& why) {
  return {{why.message.substr(0, why.message.find(':')), why.message}};
}

std::string text_of(const settings& with, std::string_view name) {
  return std::string(trim(with.text(name)));
}

std::string text_of(const settings& with, std::string_view name, std::string_view fallback) {
  return text_of(with, trim(with.text(name)).empty() ? fallback : name);
}

bool has_value(const settings& with, std::string_view name, std::string_view wanted) {
  return equals_without_case(trim(with.text(name)), wanted);
}

result<std::string> json_setting(const settings& with, std::string_view name, bson_type wanted) {
  if (trim(with.text(name)).empty()) return std::string();
  auto parsed = parse_json_value(with.text(name));
  if (!parsed) return bad_setting(name, parsed.error().message);
  bool fits = parsed->type == wanted;
  for (const bson_view& item : parsed->view()) fits = fits && (wanted != bson_type::array || item.is_document());
  if (!fits)
    return bad_setting(name, wanted == bson_type::array ? "Expected an array of objects" : "Expected an object");
  return std::move(parsed->bytes);
}

}  // namespace moldau::connectors::mongodb
