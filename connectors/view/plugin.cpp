// The properties of a materialized view. The worker runs the view itself, in a process (src/connect/views).
#include "moldau/connect/plugin.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/values/letter_case.hpp"

namespace moldau::connectors::view {
namespace {

using connect::config_type;

std::string check_view_name(std::string_view name) {
  const bool is_valid = std::ranges::all_of(name, [](char one) {
    return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9') || one == '.' ||
           one == '_' || one == '-';
  });
  if (is_valid && !name.empty() && name.size() <= 200 && name != "." && name != "..") return {};
  return "A view's name has 1 to 200 letters, digits, '.', '_' and '-'";
}

/// `true` would stay in the file, and allow every later loss too.
std::string check_discarded(std::string_view text) {
  if (std::ranges::all_of(text, [](char one) { return one >= '0' && one <= '9'; })) return {};
  return "In a connector's configuration, it takes the number from the view's refusal, and so allows one rebuild";
}

connect::config_key limit_key(const char* name, const char* fallback, const char* doc, double least = 1) {
  return {.name = name, .type = config_type::int64, .default_value = fallback, .doc = doc, .least = least};
}

/// Connect accepts any property, so a mistyped one would have no effect. Empty for one that a view honours.
std::string check_property_name(const std::string& name, const connect::config_definition& own) {
  std::vector<std::string_view> known = {"name",
                                         "connector.class",
                                         "connector.plugin.version",
                                         "tasks.max",
                                         "tasks.max.enforce",
                                         "config.action.reload",
                                         "exactly.once.support",
                                         "errors.tolerance",
                                         "errors.log.enable",
                                         "errors.log.include.messages",
                                         "http.read.timeout.ms",
                                         "max.retries",
                                         "retries.wait.ms"};
  for (const connect::config_key& key : own) known.emplace_back(key.name);
  if (std::ranges::count(known, name) > 0) return {};
  for (const std::string_view prefix : {"schema.registry.", "basic.auth.", "bearer.auth.", "producer.override.",
                                        "consumer.override.", "admin.override.", "moldau."}) {
    if (name.starts_with(prefix)) return {};
  }
  if (name.starts_with("transforms") || name.starts_with("predicates") || name.contains(".converter"))
    return "A view writes its query's rows as JSON, so it has no transforms or converters";
  const std::string folded = values::lower_case(name);
  const auto count_shared = [&](std::string_view other) {
    return std::ranges::mismatch(folded, other).in1 - folded.begin();
  };
  const std::string_view nearest = std::ranges::max(known, {}, count_shared);
  std::string advice = "the guide to materialized views lists the properties";
  if (folded == "kafka_topic" || folded == "topic" || folded == "topics") {
    advice = "its topic has the view's name, and its query names its inputs";
  } else if (folded == "partitions") {
    advice = "its topic has one partition";
  } else if (folded == "format" || folded == "key_format" || folded == "value_format") {
    advice = "it writes its keys and values as JSON";
  } else if (folded == "replicas" || folded.starts_with("retention") || folded.starts_with("topic.creation.")) {
    advice = "it creates its topic with the brokers' defaults, so alter the topic afterwards";
  } else if (count_shared(nearest) * 2 > std::ssize(folded)) {
    advice = "did you mean '" + std::string(nearest) + "'?";
  }
  return "A view has no property '" + name + "'; " + advice;
}

class view_task final : public connect::source_task {
 public:
  static connect::config_definition definition() {
    return {
        {.name = "view.name",
         .is_required = true,
         .importance = connect::importance::high,
         .doc = "The view's name, which is also its topic's.",
         .check = check_view_name},
        {.name = "view.query",
         .is_required = true,
         .importance = connect::importance::high,
         .doc = "The SELECT, as for moldau sql. Another query rebuilds the view.",
         .width = connect::width::wide},
        {.name = "view.time.zone", .default_value = "UTC", .doc = "The query's time zone."},
        {.name = "view.key.type", .default_value = "auto", .doc = "As --key-type of moldau sql."},
        {.name = "view.value.type", .default_value = "auto", .doc = "As --value-type of moldau sql."},
        {.name = "view.sample.all",
         .type = config_type::boolean,
         .default_value = "false",
         .doc = "Whether the inputs' columns are inferred from all records instead of a sample."},
        limit_key("view.revision", "0",
                  "Raising it rebuilds the view with the same query, unless that loses its history.", 0),
        {.name = "view.discard.history",
         .default_value = "",
         .doc = "The number from the refusal of a rebuild. It rebuilds the view once from the records that exist now.",
         .check = check_discarded},
        {.name = "view.discard.column.history",
         .default_value = "",
         .doc = "The same number, but the view gives up only the history of the columns that its new query adds or "
                "removes.",
         .check = check_discarded},
        limit_key("view.state.max.bytes", "10737418240", "The view stops if its state takes more disk space."),
        limit_key("view.cache.bytes", "268435456", "The memory for cached state.", 4 << 20),
        limit_key("view.step.max.rows", "2000000", "The view stops if one record makes an operator give more rows."),
        limit_key("view.group.max.rows", "1000000", "The view stops if a group that it recomputes has more rows."),
        {.name = "errors.deadletterqueue.topic.name",
         .default_value = "",
         .doc = "A topic for bad records, which the view then skips. It is created if missing."},
        {.name = "schema.registry.url",
         .default_value = "",
         .doc = "The inputs' schema registry; by default the worker's value.converter.schema.registry.url."},
        {.name = "basic.auth.credentials.source", .doc = "URL or USER_INFO, for the registry."},
        {.name = "basic.auth.user.info", .type = config_type::password, .doc = "name:password for the registry."}};
  }

  static std::vector<connect::config_mistake> check(const connect::settings& with) {
    std::vector<connect::config_mistake> out;
    const connect::config_definition own = definition();
    for (const auto& [name, text] : with.all()) {
      std::string mistake = text.empty() ? "" : check_property_name(name, own);
      if (!mistake.empty()) out.push_back({name, std::move(mistake)});
    }
    return out;
  }

  static bool supports_exactly_once(const connect::settings&) { return true; }

  result<void> start(const connect::settings&, connect::source_context&) override {
    return connect::fatal("a view has no preview; 'moldau sql --follow' shows its query's rows");
  }
  result<std::vector<connect::record>> poll() override { return {}; }
};

}  // namespace
}  // namespace moldau::connectors::view

MOLDAU_CONNECT_LIBRARY(moldau::connect::library().source<moldau::connectors::view::view_task>(
    {.class_name = "moldau.connect.MaterializedView", .version = "1.0"}))
