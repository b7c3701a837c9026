#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <tuple>

#include "core/config/broker_config.hpp"
#include "core/config/broker_config_builder.hpp"
#include "core/config/default_listener.hpp"
#include "core/config/listener_override.hpp"
#include "core/config/listener_security.hpp"
#include "core/config/property_parser.hpp"
#include "core/config/text.hpp"

namespace moldau::config {
namespace {

constexpr int default_client_port = 9092;

// One node that needs nothing but a directory to write to. The quorum is found by its own listener and not by
// controller.quorum.voters, so that it can grow later (kraft.version 1).
constexpr std::pair<std::string_view, std::string_view> standalone_settings[] = {
    {"node.id", "1"},
    {"process.roles", "broker,controller"},
    {"advertised.listeners", "PLAINTEXT://localhost:9092"},
    {"controller.listener.names", "CONTROLLER"},
    {"controller.quorum.bootstrap.servers", "127.0.0.1:9093"},
    {"log.dirs", "./moldau-data"},
    {"group.initial.rebalance.delay.ms", "0"},
};

}  // namespace

void broker_config_builder::set(std::string name, std::string text, static_origin written, std::size_t line) {
  out.static_.insert_or_assign(std::move(name), broker_config::static_setting{std::move(text), written, line});
}

std::size_t broker_config_builder::line_of(std::string_view name) const {
  const auto at = out.static_.find(name);
  return at == out.static_.end() ? 0 : at->second.line;
}

void broker_config_builder::wrong(std::string_view name, std::string message) {
  errors.push_back({line_of(name), std::string(name), std::move(message)});
}

void broker_config_builder::require(bool condition, std::initializer_list<std::string_view> names,
                                    std::string message) {
  if (condition) return;
  // What was built on a value that didn't parse is noise.
  for (const std::string_view name : names) {
    if (broken.contains(name)) return;
  }
  // The file was right by itself: it is what came later that is wrong.
  const auto* set = std::ranges::find_if(
      names, [&](std::string_view n) { return out.dynamic_broker_.contains(n) || out.dynamic_default_.contains(n); });
  if (set == names.end()) {
    set = std::ranges::find_if(names, [&](std::string_view n) { return out.static_.contains(n); });
  }
  wrong(set == names.end() ? *names.begin() : *set, std::move(message));
}

// A reference that stays would be taken for a value: a folder named ${env:DATA}, and a new, empty cluster in it.
void broker_config_builder::resolve_references(const provider_sources& sources) {
  settings given;
  for (const auto& [name, setting] : out.static_) given.emplace(name, setting.text);
  auto providers = config_providers::make(given, sources);
  if (!providers) {
    wrong("config.providers", std::move(providers.error().message));
    return;
  }
  for (auto& [name, setting] : out.static_) {
    if (config_providers::is_own_property(name) || !config_providers::has_reference(setting.text)) continue;
    if (auto text = providers->resolve(setting.text)) {
      setting.text = *std::move(text);
    } else {
      broken.emplace(name);
      wrong(name, fmt::format("{}: {}", name, text.error().message));
    }
  }
}

std::string_view broker_config_builder::text_of(std::string_view name) const {
  const auto at = out.static_.find(name);
  return at == out.static_.end() ? std::string_view() : at->second.text;
}

// The table has Kafka's default, which is every address.
void broker_config_builder::add_default_listener(const provider_sources& sources) {
  if (out.static_.contains("listeners")) return;
  std::string listener = default_listener(default_client_port, text_of("advertised.listeners"), sources);
  if (listener != find_broker_definition("listeners")->default_value) {
    set("listeners", std::move(listener), static_origin::standalone, 0);
  }
}

// Kafka 3 allowed segments from 14 bytes. Larger ones only keep records a little longer.
void broker_config_builder::raise_small_segment_size() {
  constexpr std::int64_t old_minimum = 14;
  constexpr std::int64_t minimum = 1024 * 1024;
  const auto setting = out.static_.find("log.segment.bytes");
  if (setting == out.static_.end()) return;
  const std::string_view text = trimmed(setting->second.text);
  std::int64_t bytes = 0;
  const char* end = std::from_chars(text.data(), text.data() + text.size(), bytes).ptr;
  if (end != text.data() + text.size() || bytes < old_minimum || bytes >= minimum) return;
  warnings.push_back(
      {setting->second.line, setting->first,
       fmt::format("log.segment.bytes is raised from {} to {}, the minimum since Kafka 4.", bytes, minimum)});
  setting->second.text = std::to_string(minimum);
}

void broker_config_builder::check_each_setting() {
  const auto store_prefix = out.static_.find("remote.log.storage.manager.impl.prefix");
  const auto is_for_store = [&](std::string_view name) {
    return out.static_.contains("moldau.tiering.url") &&
           name.starts_with(store_prefix == out.static_.end() ? "rsm.config." : store_prefix->second.text);
  };
  for (const auto& [name, setting] : out.static_) {
    // The providers' own names are the user's choice.
    if (broken.contains(name) || (config_providers::is_own_property(name) && name != "config.providers")) continue;
    const std::string_view base = listener_override_base(name);
    const definition* def = find_broker_definition(base.empty() ? std::string_view(name) : base);
    // The object store checks its own settings.
    if (def == nullptr && is_for_store(name)) continue;
    if (def == nullptr) {
      const std::string_view near = nearest_broker_name(name);
      warnings.push_back(
          {setting.line, name,
           near.empty() ? fmt::format("{} is not a known property and has no effect.", name)
                        : fmt::format("{} is not a known property and has no effect. Did you mean {}?", name, near)});
      continue;
    }
    auto parsed = parse_value(*def, setting.text);
    if (!parsed) {
      broken.emplace(def->name);
      // Secrets stay out of logs.
      errors.push_back(
          {setting.line, name,
           def->sensitive() ? fmt::format("The value of {} can't be used.", name) : std::move(parsed.error().message)});
      continue;
    }
    if (!base.empty() && def->state == support::built && !is_listener_limit(def->name) &&
        !is_listener_security_property(def->name)) {
      warnings.push_back({setting.line, name,
                          fmt::format("{} has no effect: {} applies to all listeners together.", name, def->name)});
      continue;
    }
    if (is_default(*def, *parsed)) continue;
    if (def->name == "create.topic.policy.class.name" || def->name == "alter.config.policy.class.name") {
      errors.push_back({setting.line, name,
                        fmt::format("{} names a Java class, which moldau can't run. Write the policy as "
                                    "moldau.topic.rules.* properties (name.pattern, partitions.max, "
                                    "replication.factor.min, settings and others), and remove this one.",
                                    name)});
    } else if (def->state == support::refused) {
      errors.push_back({setting.line, name,
                        fmt::format("{} restricts access, but moldau doesn't enforce it yet: the node would be less "
                                    "safe than asked. Remove the property to start without it.",
                                    name)});
    } else if (std::string missing = missing_effect(*def, name, *parsed);
               !missing.empty() && setting.written != static_origin::standalone) {
      warnings.push_back({setting.line, name, std::move(missing)});
    }
  }
}

void broker_config_builder::check_required() {
  // Kafka's rule: either of the two names gives the other its value.
  const auto node = out.static_.find("node.id");
  const auto broker = out.static_.find("broker.id");
  if (node == out.static_.end() && broker != out.static_.end()) {
    out.static_.emplace("node.id", broker->second);
  } else if (broker == out.static_.end() && node != out.static_.end()) {
    out.static_.emplace("broker.id", node->second);
  }
  for (const definition* def : broker_definitions()) {
    if (!def->required || out.static_.contains(def->name)) continue;
    broken.emplace(def->name);
    wrong(def->name, def->name == "process.roles"
                         ? std::string("process.roles is missing: add process.roles=broker,controller for a single "
                                       "node (moldau has no ZooKeeper mode, as Kafka since 4.0).")
                         : fmt::format("{} is missing: it has no default. {}", def->name, def->doc));
  }
}

loaded_broker_config broker_config_builder::finish(const provider_sources& sources) {
  check_required();
  read_environment(sources);
  resolve_references(sources);
  add_default_listener(sources);
  raise_small_segment_size();
  check_each_setting();
  out.compute_effective();
  derive();
  check_together();
  if (out.boolean("remote.log.storage.system.enable") == out.string("moldau.tiering.url").empty()) {
    const std::string name =
        out.string("moldau.tiering.url").empty() ? "remote.log.storage.system.enable" : "moldau.tiering.url";
    warnings.push_back(
        {line_of(name), name,
         "Tiered storage is off: it needs both remote.log.storage.system.enable=true and moldau.tiering.url."});
  }
  const auto by_line = [](const mistake& a, const mistake& b) {
    return std::tie(a.line, a.message) < std::tie(b.line, b.message);
  };
  std::ranges::sort(errors, by_line);
  std::ranges::sort(warnings, by_line);
  loaded_broker_config loaded;
  loaded.errors = std::move(errors);
  loaded.warnings = std::move(warnings);
  if (loaded.errors.empty()) loaded.config = std::move(out);
  return loaded;
}

loaded_broker_config broker_config::load(std::string_view text, const settings& overrides,
                                         const provider_sources& sources) {
  broker_config_builder builder;
  parsed_properties parsed = parse_properties(text);
  builder.errors = std::move(parsed.mistakes);
  for (property_line& p : parsed.properties) {
    builder.set(std::move(p.key), std::move(p.value), static_origin::file, p.line);
  }
  for (const auto& [name, value_text] : overrides) builder.set(name, value_text, static_origin::command_line, 0);
  return builder.finish(sources);
}

loaded_broker_config broker_config::default_standalone(const settings& overrides, const provider_sources& sources) {
  broker_config_builder builder;
  for (const auto& [name, text] : standalone_settings) {
    builder.set(std::string(name), std::string(text), static_origin::standalone, 0);
  }
  // Clients are to be sent where it listens.
  if (overrides.contains("listeners")) builder.out.static_.erase("advertised.listeners");
  // It would win over log.dir.
  if (overrides.contains("log.dir")) builder.out.static_.erase("log.dirs");
  for (const auto& [name, text] : overrides) builder.set(name, text, static_origin::command_line, 0);
  if (!overrides.contains("listeners")) {
    const std::string for_clients =
        default_listener(default_client_port, builder.text_of("advertised.listeners"), sources);
    builder.set("listeners", for_clients + ",CONTROLLER://127.0.0.1:9093", static_origin::standalone, 0);
  }
  // A user who only moves the clients' port needn't know of the controller's. It gets a free one.
  if (std::string& listeners = builder.out.static_.at("listeners").text;
      !upper_case(listeners).contains("CONTROLLER://") && !overrides.contains("process.roles") &&
      std::ranges::none_of(overrides, [](const auto& one) { return one.first.starts_with("controller."); })) {
    listeners += ",CONTROLLER://127.0.0.1:0";
    builder.set("controller.quorum.bootstrap.servers", "127.0.0.1:0", static_origin::standalone, 0);
  }
  return builder.finish(sources);
}

}  // namespace moldau::config
