#include "admin/manifest/connector_topics.hpp"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "core/config/text.hpp"
#include "core/values/java_pattern.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::manifest {
namespace {

bool is_topic_letter(unsigned char letter) {
  return std::isalnum(letter) != 0 || letter == '.' || letter == '_' || letter == '-';
}

/// Replaces references such as `${env:A}`, and a router's groups such as `$1`, with `*`.
std::string placeholders_to_wildcards(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    std::size_t length = 1;
    if (text.starts_with("${")) {
      length = std::min(text.find('}'), text.size() - 1) + 1;
    } else if (text.starts_with('$')) {
      length = std::min(text.find_first_not_of("0123456789", 1), text.size());
    }
    const char letter = text.starts_with('$') ? '*' : text.front();
    if (letter != '\\' && !(letter == '*' && out.ends_with('*'))) out += letter;
    text.remove_prefix(length);
  }
  return out;
}

bool is_written_topic_setting(const std::string& setting) {
  return setting == "topic" || setting == "kafka.topic" || setting == "offsets.storage.topic" ||
         setting == "heartbeat.topic.name" || setting == "topic.heartbeat.name" || setting.ends_with(".kafka.topic") ||
         setting.ends_with("deadletterqueue.topic.name");
}

class topic_use_finder {
 public:
  topic_use_finder(const std::string& name, const copy::setting_values& config) : name_(name), config_(config) {}

  std::vector<topic_use> run() {
    const std::string type = config::upper_case(value_of("connector.class"));
    if (type.contains("MATERIALIZEDVIEW")) {
      add_view();
    } else if (!type.contains("SOURCE") && !(value_of("topics") + value_of("topics.regex")).empty()) {
      add_list(topic_use::access::read, "topics");
      if (const std::string regex = value_of("topics.regex"); !regex.empty())
        out_.push_back({topic_use::access::read, "topics.regex", regex});
    } else {
      add_source();
    }
    for (const auto& [setting, value] : config_) {
      if (std::ranges::count(out_, setting, &topic_use::setting) > 0) continue;
      if (is_written_topic_setting(setting)) {
        add_list(topic_use::access::write, setting);
      } else if (setting.ends_with("topic") || setting.ends_with("topics") || setting.ends_with("topic.name")) {
        add_list(topic_use::access::mention, setting);
      }
    }
    std::erase_if(out_,
                  [](const topic_use& one) { return one.type == topic_use::access::mention && one.pattern == "*"; });
    return std::move(out_);
  }

 private:
  [[nodiscard]] std::string value_of(const std::string& setting, const std::string& fallback = {}) const {
    const auto found = config_.find(setting);
    return found == config_.end() ? fallback : std::string(connect::detail::trim(found->second));
  }

  void add_written(const std::string& setting, std::string_view text) {
    out_.push_back({topic_use::access::write, setting, placeholders_to_wildcards(text)});
  }

  void add_list(topic_use::access type, const std::string& setting) {
    for (const std::string& one : connect::detail::split(value_of(setting))) {
      if (!one.empty()) out_.push_back({type, setting, placeholders_to_wildcards(one)});
    }
  }

  /// Any word of the query may name a topic.
  void add_view() {
    const std::string view = value_of("view.name", name_);
    add_written("view.name", view);
    out_.push_back({topic_use::access::mention, "view.name",
                    placeholders_to_wildcards(fmt::format("_moldau-view-{}-state", view))});
    std::string word;
    for (const char letter : value_of("view.query") + " ") {
      if (is_topic_letter(letter)) {
        word += letter;
      } else if (!word.empty()) {
        out_.push_back({topic_use::access::mention, "view.query", std::exchange(word, {})});
      }
    }
  }

  /// Debezium and MongoDB put a delimiter after the prefix. The SQL source appends the table, or nothing for a query.
  void add_prefix() {
    const std::string prefix = value_of("topic.prefix");
    if (prefix.empty()) return;
    const std::string type = config::upper_case(value_of("connector.class"));
    const std::vector<std::string> tables = connect::detail::split(value_of("table.whitelist"));
    if (type.contains("DEBEZIUM") || type.contains("MONGO")) {
      // Debezium writes changes of the schema to the topic of the prefix itself.
      out_.push_back({topic_use::access::mention, "topic.prefix", placeholders_to_wildcards(prefix)});
      add_written("topic.prefix", prefix + value_of("topic.delimiter", value_of("topic.separator", ".")) + "*");
    } else if (!(value_of("query") + value_of("query.masked")).empty()) {
      add_written("topic.prefix", prefix);
    } else if (value_of("table.whitelist").empty()) {
      add_written("topic.prefix", prefix + "*");
    } else {
      for (const std::string& table : tables) add_written("topic.prefix", prefix + table.substr(table.rfind('.') + 1));
    }
  }

  /// A router may skip a record, so the names before it stay in use.
  void add_router(const std::string& alias) {
    const std::string prefix = fmt::format("transforms.{}.", alias);
    const std::string type = value_of(prefix + "type");
    if (type.ends_with("RegexRouter")) return add_routed(prefix + "replacement", value_of(prefix + "replacement"));
    for (const std::string setting : {"topic.replacement", "route.topic.replacement"}) {
      if (config_.contains(prefix + setting)) add_routed(prefix + setting, value_of(prefix + setting));
    }
    if (!type.ends_with("TimestampRouter")) return;
    constexpr std::string_view placeholder = "${topic}";
    const std::string format = value_of(prefix + "topic.format", "${topic}-${timestamp}");
    const std::size_t at = format.find(placeholder);
    if (at == std::string::npos) return add_routed(prefix + "topic.format", format);
    for (const topic_use& before : std::vector(out_)) {
      if (before.type == topic_use::access::write)
        add_routed(prefix + "topic.format", std::string(format).replace(at, placeholder.size(), before.pattern));
    }
  }

  void add_routed(const std::string& setting, std::string_view text) {
    add_written(setting, text);
    out_.back().is_unknown = out_.back().pattern == "*";
  }

  void add_source() {
    for (const char* setting : {"topic", "kafka.topic", "topics", "kafka.topics", "topic.name"})
      add_list(topic_use::access::write, setting);
    add_prefix();
    for (const std::string& alias : connect::detail::split(value_of("transforms"))) add_router(alias);
    if (out_.empty()) add_routed("connector.class", "*");
  }

  const std::string& name_;
  const copy::setting_values& config_;
  std::vector<topic_use> out_;
};

std::string describe_use(const std::string& connector_name, const topic_use& use) {
  if (use.is_unknown)
    return fmt::format("the topics of connector {} are unknown until the worker reports one", connector_name);
  return fmt::format("connector {} uses it, by its {}", connector_name, use.setting);
}

/// Spring and other frameworks create a topic's dead letters under its name.
bool is_dead_letter_topic_of(const std::string& name, const resources& files) {
  constexpr std::size_t suffix_length = 4;
  if (name.size() <= suffix_length) return false;
  const std::string suffix = config::upper_case(name.substr(name.size() - suffix_length));
  return std::isalnum(static_cast<unsigned char>(suffix.front())) == 0 &&
         (suffix.ends_with("DLT") || suffix.ends_with("DLQ")) &&
         files.topics.contains(name.substr(0, name.size() - suffix_length));
}

/// Such as Spring's `orders-retry`, `orders-retry-0` and `orders-retry-5000`.
bool is_retry_topic_of(const std::string& name, const resources& files) {
  constexpr std::string_view word = "RETRY";
  const std::size_t at = config::upper_case(name).rfind(word);
  return at != std::string::npos && at > 1 && std::isalnum(static_cast<unsigned char>(name[at - 1])) == 0 &&
         name.find_first_not_of("-._0123456789", at + word.size()) == std::string::npos &&
         files.topics.contains(name.substr(0, at - 1));
}

}  // namespace

bool topic_use::may_match(const std::string& topic) const {
  if (!is_regex()) return fnmatch(pattern.c_str(), topic.c_str(), 0) == 0;
  const auto compiled = values::java_pattern::compile_for_topics(pattern);
  return !compiled || compiled->matches(topic).value_or(true);
}

std::vector<topic_use> list_topic_uses(const std::string& name, const copy::setting_values& config) {
  return topic_use_finder(name, config).run();
}

std::map<std::string, std::string> find_used_topics(const resources& files, const resources& cluster) {
  std::vector<std::string> undeclared;
  for (const auto& [name, one] : cluster.topics) {
    if (!files.topics.contains(name)) undeclared.push_back(name);
  }
  std::map<std::string, std::string> out;
  const auto add_connector = [&](const std::string& name, const connector& one) {
    const auto active = cluster.active_topics.find(name);
    const bool is_tracked = active != cluster.active_topics.end() && !active->second.empty();
    for (const topic_use& use : list_topic_uses(name, one.config)) {
      if (use.is_unknown && is_tracked) continue;
      for (const std::string& topic : undeclared) {
        if (!out.contains(topic) && use.may_match(topic)) out[topic] = describe_use(name, use);
      }
    }
    for (const std::string& topic : undeclared) {
      if (is_tracked && active->second.contains(topic))
        out.try_emplace(topic, fmt::format("connector {} has written it", name));
    }
  };
  for (const auto& [name, one] : files.connectors) add_connector(name, one);
  for (const auto& [name, one] : files.unmanaged_connectors) add_connector(name, one);
  for (const std::string& topic : undeclared) {
    if (is_dead_letter_topic_of(topic, files))
      out.try_emplace(topic, "it is named like a declared topic's dead letters");
    // The broker creates these, so no file declares them.
    if (topic.starts_with("dlq.")) out.try_emplace(topic, "it is named like a share group's dead letters");
    if (is_retry_topic_of(topic, files)) out.try_emplace(topic, "it is named like a declared topic's retries");
  }
  return out;
}

}  // namespace moldau::manifest
