#include "server/metadata/resource_config.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <regex>
#include <span>

#include "core/base/topic_name.hpp"
#include "core/bytes/crc32c.hpp"
#include "core/config/tables/tables.hpp"
#include "core/config/text.hpp"

namespace moldau::metadata {
namespace {

using config::config_source;
using config::definition;

constexpr std::string_view offset_reset = "share.auto.offset.reset";
constexpr std::int64_t least_interval_ms = 100;
constexpr std::int64_t most_interval_ms = 3'600'000;

const definition* find(std::span<const definition> rows, std::string_view name) {
  const auto at = std::ranges::find(rows, name, &definition::name);
  return at == rows.end() ? nullptr : &*at;
}

/// The broker's property that gives a group's its default; null if there is none.
const definition* broker_default(std::string_view group_property) {
  return config::find_broker_definition(fmt::format("group.{}", group_property));
}

/// The broker's property that bounds a group's ("min" or "max"); null if there is none.
const definition* broker_bound(std::string_view group_property, std::string_view which) {
  const auto dot = group_property.find('.');
  std::string_view rest = group_property.substr(dot + 1);
  if (rest == "num.standby.replicas") rest = "standby.replicas";
  return config::find_broker_definition(fmt::format("group.{}.{}.{}", group_property.substr(0, dot), which, rest));
}

/// earliest, latest, or by_duration: with what Java's Duration reads and isn't negative.
bool is_offset_reset(const std::string& text) {
  static const std::regex duration(R"(by_duration:\+?[Pp](?=.)(\d{1,14}[Dd])?)"
                                   R"(([Tt](?=.)(\d{1,14}[Hh])?(\d{1,14}[Mm])?(\d{1,14}([.,]\d{0,9})?[Ss])?)?)");
  return text == "earliest" || text == "latest" || std::regex_match(text, duration);
}

/// Whether a regular expression closes its groups and classes: Java's own have more than ours could compile.
bool closes_its_brackets(std::string_view pattern) {
  int groups = 0;
  bool in_class = false;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    const char c = pattern[i];
    if (c == '\\') {
      if (++i == pattern.size()) return false;
    } else if (in_class) {
      in_class = c != ']';
    } else if (c == '[') {
      in_class = true;
    } else if (c == '(') {
      ++groups;
    } else if (c == ')' && --groups < 0) {
      return false;
    }
  }
  return groups == 0 && !in_class;
}

/// "client_id=app.*"
bool is_client_match(std::string_view text) {
  constexpr std::array<std::string_view, 6> known = {"client_instance_id",    "client_id",
                                                     "client_software_name",  "client_software_version",
                                                     "client_source_address", "client_source_port"};
  // As Java splits: what is empty at the end doesn't count.
  while (text.ends_with('=')) text.remove_suffix(1);
  const auto equals = text.find('=');
  if (equals == std::string_view::npos || text.find('=', equals + 1) != std::string_view::npos) return false;
  return std::ranges::find(known, config::trimmed(text.substr(0, equals))) != known.end() &&
         closes_its_brackets(text.substr(equals + 1));
}

std::vector<config::described_config> describe(std::span<const definition> rows, const config_map& overrides,
                                               config_source own, const config::broker_config* broker,
                                               const config_map& defaults = {}) {
  std::vector<config::described_config> out;
  for (const definition& def : rows) {
    const definition* inherited = broker != nullptr ? broker_default(def.name) : nullptr;
    config::value value = inherited != nullptr ? broker->effective(inherited->name) : config::default_of(def);
    if (const auto given = defaults.find(def.name); given != defaults.end())
      value = config::parse_value(def, given->second).value();
    const std::optional<std::string> default_text = config::to_text(value);
    const auto set = overrides.find(def.name);
    if (set != overrides.end()) {
      if (auto parsed = config::parse_value(def, set->second)) value = *std::move(parsed);
    }
    config::described_config entry;
    entry.name = def.name;
    entry.value = config::to_text(value);
    entry.type = static_cast<std::int8_t>(def.type);
    entry.doc = def.doc;
    if (set != overrides.end()) entry.synonyms.push_back({entry.name, entry.value, own});
    if (inherited != nullptr) {
      for (config::synonym& s : broker->synonyms_of(inherited->name)) entry.synonyms.push_back(std::move(s));
    } else if (broker != nullptr) {
      entry.synonyms.push_back({entry.name, default_text, config_source::default_value});
    }
    if (!entry.synonyms.empty()) entry.source = entry.synonyms.front().source;
    out.push_back(std::move(entry));
  }
  for (const auto& [name, text] : overrides) {
    if (find(rows, name) != nullptr) continue;
    // Kept from a newer Kafka: its type isn't known, so its value might be a secret.
    config::described_config entry{.name = name, .source = own, .sensitive = true};
    entry.synonyms.push_back({name, std::nullopt, own});
    out.push_back(std::move(entry));
  }
  return out;
}

/// The prefix and the group's name. A name that a topic can't have is adapted, and a checksum keeps it apart from
/// others.
std::string default_dead_letter_topic(const config::broker_config& broker, std::string_view group) {
  constexpr std::size_t adapted_length_max = 200;
  const std::string& prefix = broker.string("errors.deadletterqueue.topic.name.prefix");
  // Without a prefix, a group that is named after its queue would get that topic.
  std::string name = fmt::format("{}{}", prefix.empty() ? "dlq." : prefix, group);
  if (!base::topic_name_mistake(name)) return name;
  name.resize(std::min(name.size(), adapted_length_max));
  std::ranges::replace_if(name, [](char c) { return base::topic_name_mistake(std::string{'a', c}).has_value(); }, '-');
  return fmt::format("{}-{:08x}", name, bytes::crc32c(as_bytes(group)));
}

}  // namespace

const definition* find_resource_definition(config_resource_type type, std::string_view name) {
  if (type == config_resource_type::group) return find(config::group_property_rows(), name);
  if (type == config_resource_type::client_metrics) return find(config::client_metrics_rows(), name);
  return nullptr;
}

result<void> check_dead_letter_topic(const config::broker_config& broker, std::string_view name) {
  const std::string& prefix = broker.string("errors.deadletterqueue.topic.name.prefix");
  if (name.starts_with("__"))
    return fail(errc::invalid_config, "errors.deadletterqueue.topic.name must not begin with __");
  if (const auto mistake = base::topic_name_mistake(name))
    return fail(errc::invalid_config, fmt::format("errors.deadletterqueue.topic.name: {}", *mistake));
  if (name.starts_with(prefix)) return {};
  return fail(errc::invalid_config, fmt::format("errors.deadletterqueue.topic.name must begin with {:?}, the broker's "
                                                "errors.deadletterqueue.topic.name.prefix",
                                                prefix));
}

result<void> validate_group_config(const config::broker_config& broker, const config_map& all) {
  const auto rows = config::group_property_rows();
  for (const auto& [name, text] : all) {
    if (find(rows, name) == nullptr) {
      return fail(errc::invalid_config, fmt::format("Unknown group config name: {}", name));
    }
  }
  std::map<std::string_view, std::int64_t> numbers;
  for (const auto& [name, text] : all) {
    MOLDAU_TRY_ASSIGN(const config::value parsed, config::parse_value(*find(rows, name), text));
    if (const auto* number = std::get_if<std::int64_t>(&parsed)) numbers[name] = *number;
    if (name == "errors.deadletterqueue.topic.name" && !std::get<std::string>(parsed).empty()) {
      MOLDAU_TRY(check_dead_letter_topic(broker, std::get<std::string>(parsed)));
    }
    if (name != offset_reset || is_offset_reset(std::get<std::string>(parsed))) continue;
    return fail(errc::invalid_config,
                fmt::format("Invalid value {0} for configuration {1}: Invalid value `{0}` for configuration {1}. The "
                            "value must be either 'earliest', 'latest' or of the format "
                            "'by_duration:<PnDTnHnMn.nS>'.",
                            std::get<std::string>(parsed), name));
  }
  for (const auto& [name, number] : numbers) {
    if (const definition* least = broker_bound(name, "min"); least != nullptr && number < broker.int32(least->name)) {
      return fail(errc::invalid_config, fmt::format("{} must be greater than or equal to {}", name, least->name));
    }
    if (const definition* most = broker_bound(name, "max"); most != nullptr && number > broker.int32(most->name)) {
      return fail(errc::invalid_config, fmt::format("{} must be less than or equal to {}", name, most->name));
    }
  }
  const auto in_effect = [&](const std::string& name) {
    const auto at = numbers.find(name);
    return at != numbers.end() ? at->second : broker.int32(broker_default(name)->name);
  };
  for (const std::string_view kind : {"consumer", "share", "streams"}) {
    const std::string session = fmt::format("{}.session.timeout.ms", kind);
    const std::string heartbeat = fmt::format("{}.heartbeat.interval.ms", kind);
    if (in_effect(session) <= in_effect(heartbeat)) {
      return fail(errc::invalid_config, fmt::format("{} must be greater than {}", session, heartbeat));
    }
  }
  return {};
}

result<void> validate_client_metrics_config(const config_map& all) {
  const auto rows = config::client_metrics_rows();
  for (const auto& [name, text] : all) {
    if (find(rows, name) == nullptr) {
      return fail(errc::invalid_request, fmt::format("Unknown client metrics configuration: {}", name));
    }
  }
  for (const auto& [name, text] : all) {
    MOLDAU_TRY_ASSIGN(const config::value parsed, config::parse_value(*find(rows, name), text));
    if (name == "interval.ms") {
      const auto ms = std::get<std::int64_t>(parsed);
      if (ms >= least_interval_ms && ms <= most_interval_ms) continue;
      return fail(errc::invalid_request,
                  fmt::format("Invalid value {} for {}, interval must be between 100 and 3600000 (1 hour)", ms, name));
    }
    if (name != "match") continue;
    for (const std::string& one : std::get<std::vector<std::string>>(parsed)) {
      if (!is_client_match(one)) {
        return fail(errc::invalid_config, fmt::format("Illegal client matching pattern: {}", one));
      }
    }
  }
  return {};
}

config_map share_group_defaults(const config::broker_config& broker, std::string_view group,
                                const config_map& overrides) {
  config_map out{{"share.redelivery.backoff.ms", std::to_string(broker.int32("moldau.share.redelivery.backoff.ms"))}};
  if (!broker.boolean("moldau.share.dead.letters.enable") || overrides.contains("errors.deadletterqueue.topic.name"))
    return out;
  out.emplace("errors.deadletterqueue.topic.name", default_dead_letter_topic(broker, group));
  // The new topic has no ACL. If that lets everyone read it, a copy would bypass the queue's ACLs.
  const bool bypasses_acls = !broker.string("authorizer.class.name").empty() &&
                             config::equal_ignoring_case(broker.string("allow.everyone.if.no.acl.found"), "true");
  if (!bypasses_acls) out.emplace("errors.deadletterqueue.copy.record.enable", "true");
  return out;
}

std::vector<config::described_config> describe_group(const config::broker_config& broker, std::string_view group,
                                                     const config_map& overrides) {
  return describe(config::group_property_rows(), overrides, config_source::dynamic_group, &broker,
                  share_group_defaults(broker, group, overrides));
}

std::vector<config::described_config> describe_client_metrics(const config_map& overrides) {
  return describe(config::client_metrics_rows(), overrides, config_source::dynamic_client_metrics, nullptr);
}

}  // namespace moldau::metadata
