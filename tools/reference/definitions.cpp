// Prints the definitions of the broker's, the Connect worker's and the plug-ins' properties as JSON, for the reference.
// Its arguments are the connectors' libraries.

#include <dlfcn.h>

#include <iostream>
#include <nlohmann/json.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "connect/plugins.hpp"
#include "connect/validation.hpp"
#include "connect/worker_config.hpp"
#include "core/config/definition.hpp"
#include "core/config/tables/tables.hpp"

namespace moldau {
namespace {

using connect::json;

template <typename T>
json or_null(const std::optional<T>& value) {
  return value ? json(*value) : json();
}

std::string_view support_name(config::support state) {
  switch (state) {
    case config::support::built:
      return "built";
    case config::support::unneeded:
      return "unneeded";
    case config::support::not_built:
      return "not_built";
    case config::support::java:
      return "java";
    case config::support::refused:
      return "refused";
  }
  return {};
}

std::string_view update_name(const config::definition& property) {
  if (property.update == config::update_mode::read_only) return "read-only";
  return property.update == config::update_mode::per_broker ? "per-broker" : "cluster-wide";
}

json describe_property(const config::definition& property) {
  json out = {{"name", property.name},
              {"type", config::name(property.type)},
              {"default", or_null(property.default_value)},
              {"required", property.required},
              {"doc", property.doc},
              {"update", update_name(property)},
              {"support", support_name(property.state)},
              {"choices", property.valid.options}};
  const config::rule unbounded;
  if (property.valid.least != unbounded.least) out["least"] = property.valid.least;
  if (property.valid.most != unbounded.most) out["most"] = property.valid.most;
  return out;
}

json describe_table(std::span<const config::definition> table) {
  json out = json::array();
  for (const config::definition& property : table) out.push_back(describe_property(property));
  return out;
}

json describe_key(const connect::config_key& key) {
  return {{"name", key.name},
          {"type", connect::definition_json({.key = key})["type"]},
          {"default", or_null(key.default_value)},
          {"required", key.is_required},
          {"doc", key.doc},
          {"choices", key.choices},
          {"least", or_null(key.least)},
          {"most", or_null(key.most)}};
}

json describe_keys(const connect::config_definition& keys) {
  json out = json::array();
  for (const connect::config_key& key : keys) out.push_back(describe_key(key));
  return out;
}

json describe_plugin(connect::plugins& known, const connect::plugin& plugin) {
  json all = json::array();
  for (const connect::listed_key& one : connect::listed(known, plugin)) all.push_back(describe_key(one.key));
  return {{"class", plugin.class_name},
          {"kind", plugin.type_name()},
          {"aliases", plugin.aliases},
          {"own", describe_keys(plugin.definition())},
          {"all", all}};
}

result<const connect::abi::library*> open_library(const std::string& file) {
  void* const opened = ::dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
  void* const entry = opened == nullptr ? nullptr : ::dlsym(opened, "moldau_connect_library");
  if (entry == nullptr) return fail(errc::io_error, file + " can't be loaded as a plug-in");
  return reinterpret_cast<connect::abi::library_function>(entry)();
}

int print_definitions(const std::vector<std::string>& libraries) {
  json out = {{"dynamic", describe_table(config::dynamic_only_definitions())},
              {"group", describe_table(config::group_property_rows())},
              {"client_metrics", describe_table(config::client_metrics_rows())},
              {"standalone", describe_keys(connect::worker_config::definition(false))},
              {"distributed", describe_keys(connect::worker_config::definition(true))}};
  for (const config::definition* property : config::broker_definitions()) {
    out["broker"].push_back(describe_property(*property));
  }
  for (const config::definition* property : config::topic_definitions()) {
    json& row = out["topic"].emplace_back(describe_property(*property));
    row["synonyms"] = config::topic_synonyms(property->name);
  }
  connect::plugins known({.list = [](const std::string& path) { return std::vector{path}; }, .open = open_library},
                         libraries);
  for (const connect::plugin* plugin : known.all()) out["plugins"].push_back(describe_plugin(known, *plugin));
  const std::vector<std::string> problems = known.problems();
  for (const std::string& problem : problems) std::cerr << problem << '\n';
  std::cout << out.dump(1) << '\n';
  return problems.empty() ? 0 : 1;
}

}  // namespace
}  // namespace moldau

int main(int argc, char** argv) {
  return moldau::print_definitions({argv + 1, argv + argc});
}
