#include <fmt/format.h>

#include <algorithm>

#include "admin/cli/admin/loss_warnings.hpp"
#include "admin/cli/admin/removals.hpp"
#include "admin/cli/commands.hpp"
#include "admin/cli/connection_advice.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "admin/cli/parser/suggest.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/units.hpp"
#include "core/config/broker_config.hpp"
#include "core/config/definition.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

namespace {

result<client::config_resource> resource_of(const config_arguments& told) {
  using client::resource_type;
  if (told.kind == "topic") return client::config_resource{resource_type::topic, told.name};
  if (told.kind == "broker") return client::config_resource{resource_type::broker, told.name};
  if (told.kind == "cluster") return client::config_resource{resource_type::broker, ""};
  if (told.kind == "group") return client::config_resource{resource_type::group, told.name};
  return fail(errc::invalid_argument,
              fmt::format("'{}' has no configuration: write topic, broker, cluster or group", told.kind));
}

/// "topic orders"; the cluster has no name.
std::string shown(const config_arguments& told) {
  return told.name.empty() ? told.kind : fmt::format("{} {}", told.kind, told.name);
}

std::string_view name(client::config_source source) {
  switch (source) {
    case client::config_source::topic:
      return "topic";
    case client::config_source::broker:
      return "broker";
    case client::config_source::cluster:
      return "cluster";
    case client::config_source::file:
      return "file";
    case client::config_source::default_value:
      return "default";
    case client::config_source::broker_logger:
      return "logger";
    case client::config_source::client_metrics:
      return "client metrics";
    case client::config_source::group:
      return "group";
    case client::config_source::unknown:
      break;
  }
  return "unknown";
}

std::string shown_value(const client::config_entry& entry) {
  if (entry.is_sensitive) return "(sensitive)";
  return entry.value.value_or("(null)");
}

/// A name that nobody knows gets the nearest one that is known. Of groups' properties this tool knows none.
void suggest_property(const client::config_resource& of, const std::string& name) {
  if (of.type == client::resource_type::group || is_property_of(of, name)) return;
  const bool of_topic = of.type == client::resource_type::topic;
  const auto near = of_topic ? config::nearest_topic_name(name) : config::nearest_broker_name(name);
  if (!near.empty()) io::tell(fmt::format("  did you mean '{}'?\n", near));
}

/// Brokers keep names that they don't know, for their plugins.
void note_misspelt(const client::config_resource& of, const std::vector<client::config_change>& changes) {
  for (const client::config_change& one : changes) {
    if (one.what == client::config_change::operation::remove) continue;
    if (is_property_of(of, one.name)) continue;
    const auto near = config::nearest_broker_name(one.name);
    io::note(near.empty() ? fmt::format("'{}' is stored, but has no effect on moldau's brokers", one.name)
                          : fmt::format("Kafka has no property '{}'; did you mean '{}'?", one.name, near));
  }
}

int change(const context& in, const config_arguments& told, std::vector<client::config_change> changes) {
  const auto resource = resource_of(told);
  if (!resource) return report(resource.error());
  auto options = in.client_options();
  if (!options) return report(options.error());
  auto admin = client::admin::make(*std::move(options));
  if (!admin) return report(admin.error());
  if (const auto fine = check_removals(*admin, *resource, changes); !fine) return report(fine.error(), shown(told));
  const auto warnings = config_warnings(in, *admin, *resource, changes);
  const auto done = admin->alter_configs({{*resource, changes}}).get();
  if (!done) return report(in, done.error());
  for (const auto& [of, outcome] : *done) {
    if (outcome) continue;
    const int code = report(with_known_brokers(*admin, outcome.error()), shown(told));
    for (const client::config_change& one : changes) suggest_property(*resource, one.name);
    return code;
  }
  print_warnings(warnings);
  if (in.output == output_form::json) {
    print_json({{"ok", true}, {"changed", changes.size()}});
  } else {
    fmt::print("changed {} of {}\n", changes.size(), shown(told));
  }
  if (resource->type == client::resource_type::broker) note_misspelt(*resource, changes);
  return exit_ok;
}

}  // namespace

int config_describe(const context& in, const config_arguments& told) {
  if (told.name.empty() && told.kind != "cluster")
    return report_usage(fmt::format("which {}? Give its name", told.kind));
  const auto resource = resource_of(told);
  if (!resource) return report(resource.error());
  auto options = in.client_options();
  if (!options) return report(options.error());
  auto admin = client::admin::make(*std::move(options));
  if (!admin) return report(admin.error());
  const auto found = admin->describe_configs({*resource}, told.docs).get();
  if (!found) return report(in, found.error());
  const auto entry_list = found->find(*resource);
  if (entry_list == found->end()) return report({errc::resource_not_found, "the broker's answer names something else"});
  if (!entry_list->second) return report(in, with_known_brokers(*admin, entry_list->second.error()));
  auto entries = *entry_list->second;
  if (!told.all) {
    std::erase_if(entries, [](const auto& entry) { return entry.source == client::config_source::default_value; });
  }
  std::ranges::sort(entries, {}, &client::config_entry::name);
  if (in.output == output_form::json) {
    json out = json::array();
    for (const auto& entry : entries) {
      json shown = {{"name", entry.name},
                    {"value", entry.value ? json(*entry.value) : json(nullptr)},
                    {"source", name(entry.source)},
                    {"read_only", entry.is_read_only},
                    {"sensitive", entry.is_sensitive},
                    {"synonyms", json::array()}};
      for (const auto& synonym : entry.synonyms) {
        shown["synonyms"].push_back({{"name", synonym.name},
                                     {"value", synonym.value ? json(*synonym.value) : json(nullptr)},
                                     {"source", name(synonym.source)}});
      }
      if (entry.documentation) shown["documentation"] = *entry.documentation;
      out.push_back(std::move(shown));
    }
    print_json(out);
    return exit_ok;
  }
  table out(told.docs ? std::vector<std::string>{"NAME", "VALUE", "SOURCE", "MEANING"}
                      : std::vector<std::string>{"NAME", "VALUE", "SOURCE"});
  for (const auto& entry : entries) {
    std::vector<std::string> row{entry.name, shown_value(entry), std::string(name(entry.source))};
    if (told.docs) row.push_back(entry.documentation.value_or(""));
    out.add(std::move(row));
  }
  fmt::print("{}", out.to_text());
  if (!told.all && entries.empty()) io::tell("nothing is set here: --all shows the defaults\n");
  return exit_ok;
}

int config_set(const context& in, const config_arguments& told) {
  std::vector<client::config_change> changes;
  for (const auto& [list, what] : {std::pair{&told.values, client::config_change::operation::set},
                                   std::pair{&told.append, client::config_change::operation::append},
                                   std::pair{&told.subtract, client::config_change::operation::subtract}}) {
    const auto pairs = parse_properties_with_units(*list);
    if (!pairs) return report(pairs.error());
    for (const auto& [key, value] : *pairs) changes.push_back({.name = key, .what = what, .value = value});
  }
  if (changes.empty()) return report_usage("nothing to set: give name=value");
  return change(in, told, std::move(changes));
}

int config_delete(const context& in, const config_arguments& told) {
  std::vector<client::config_change> changes;
  for (const std::string& key : told.values) {
    changes.push_back({.name = key, .what = client::config_change::operation::remove, .value = {}});
  }
  return change(in, told, std::move(changes));
}

/// What a node would run with, without starting it.
int config_show(const context& in, const config_arguments& told) {
  const auto pairs = parse_pairs(told.overrides);
  if (!pairs) return report(pairs.error());
  const config::settings overrides(pairs->begin(), pairs->end());
  config::loaded_broker_config loaded;
  const std::string shown_name = told.file.value_or("moldau");
  if (told.file) {
    const auto text = io::read_file(*told.file);
    if (!text) return report(text.error());
    loaded = config::broker_config::load(*text, overrides, io::provider_sources());
  } else {
    loaded = config::broker_config::default_standalone(overrides, io::provider_sources());
  }
  if (!loaded.warnings.empty()) io::tell(config::to_text(loaded.warnings, shown_name));
  if (!loaded.errors.empty()) io::tell(config::to_text(loaded.errors, shown_name));
  if (!loaded.config) return exit_usage;
  auto entries = loaded.config->describe();
  std::ranges::sort(entries, {}, &config::described_config::name);
  json shown = json::array();
  table out({"NAME", "VALUE", "ORIGIN"});
  for (const auto& entry : entries) {
    const bool is_default = entry.source == config::config_source::default_value;
    if (is_default && !told.all) continue;
    const std::string from = loaded.config->origin_of(entry.name).to_text();
    // What isn't known may be a plugin's password.
    const char* const hidden =
        is_property_of({client::resource_type::broker, ""}, entry.name) ? "(sensitive)" : "(unknown)";
    const std::string value = entry.sensitive ? hidden : entry.value.value_or("(null)");
    out.add({entry.name, value, from});
    shown.push_back(
        {{"name", entry.name}, {"value", entry.value ? json(*entry.value) : json(nullptr)}, {"origin", from}});
  }
  if (in.output == output_form::json) {
    print_json(shown);
  } else {
    fmt::print("{}", out.to_text());
  }
  return exit_ok;
}

}  // namespace moldau::cli
