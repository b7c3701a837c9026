#include "connect/validation.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <tuple>

#include "connect/setting_secrets.hpp"
#include "connect/tasks/chain.hpp"
#include "connect/tasks/environment.hpp"
#include "connect/tasks/exactly_once.hpp"
#include "connect/tasks/topic_rules.hpp"
#include "connect/worker_keys.hpp"
#include "core/values/common_settings.hpp"

namespace moldau::connect {
namespace {

std::string_view type_text(config_type type) {
  return config_type_names[static_cast<std::size_t>(type)];
}
std::string_view importance_text(importance of) {
  constexpr std::array<std::string_view, 3> names = {"HIGH", "MEDIUM", "LOW"};
  return names[static_cast<std::size_t>(of)];
}
std::string_view width_text(width of) {
  constexpr std::array<std::string_view, 4> names = {"NONE", "SHORT", "MEDIUM", "LONG"};
  return names[static_cast<std::size_t>(of)];
}

std::vector<std::string> class_names(plugins& known, const std::function<bool(const plugin&)>& wanted) {
  std::vector<std::string> out;
  for (const plugin* one : known.all()) {
    if (wanted(*one)) out.push_back(one->class_name);
  }
  return out;
}

std::string check_expression(std::string_view text) {
  const auto checked = matching_topics(detail::trim(text), {});
  return checked ? std::string() : checked.error().message;
}

/// Gathers the keys of one group, which count up.
class key_list {
 public:
  explicit key_list(std::vector<listed_key>& to) : to_(to) {}

  void group(std::string name, std::int32_t first) {
    group_ = std::move(name);
    next_ = first;
  }
  void add(config_key key, std::string_view shown, width how_wide) {
    key.group = group_;
    key.display_name = std::string(shown);
    key.width = how_wide;
    to_.push_back({std::move(key), next_++});
  }

 private:
  std::vector<listed_key>& to_;
  std::string group_;
  std::int32_t next_ = 0;
};

void add_converter_keys(key_list& to, plugins& known) {
  struct role {
    const char* name;
    const char* shown;
  };
  for (const role& one : {role{"key.converter", "Key converter"}, role{"value.converter", "Value converter"},
                          role{"header.converter", "Header converter"}}) {
    const bool is_header = one.name[0] == 'h';
    const auto fits = [&](const plugin& each) {
      return each.kind == abi::plugin_kind::converter && (is_header || each.is_for_records);
    };
    to.add({.name = one.name,
            .type = config_type::class_name,
            .importance = importance::low,
            .doc = "Replaces the worker's converter, and all of that converter's settings.",
            .choices = class_names(known, fits)},
           fmt::format("{} class", one.shown), width::narrow);
    to.add({.name = fmt::format("{}.plugin.version", one.name),
            .importance = importance::low,
            .doc = "The converter's version; it is ignored if another one is loaded.",
            .choices = {std::string(kafka_release)}},
           fmt::format("{} version", one.shown), width::narrow);
  }
}

std::vector<listed_key> common_keys(plugins& known, const plugin& type) {
  std::vector<listed_key> out;
  key_list to(out);
  const bool is_sink = type.kind == abi::plugin_kind::sink;
  to.group("Common", 1);
  to.add({.name = "name",
          .is_required = true,
          .importance = importance::high,
          .doc = "Names the connector in its cluster.",
          .check = [](std::string_view text) -> std::string {
            if (text.empty()) return "String may not be empty";
            const bool has_control =
                std::ranges::any_of(text, [](char one) { return static_cast<unsigned char>(one) < 32; });
            return has_control ? "String may not contain control sequences" : "";
          }},
         "Connector name", width::medium);
  to.add({.name = "connector.class",
          .is_required = true,
          .importance = importance::high,
          .doc = "The connector's class, with or without its package."},
         "Connector class", width::wide);
  to.add({.name = "connector.plugin.version",
          .default_value = type.version,
          .doc = "The connector's version; it is ignored if another one is loaded.",
          .choices = {type.version}},
         "Connector version", width::medium);
  to.add({.name = "tasks.max",
          .type = config_type::int32,
          .default_value = "1",
          .importance = importance::high,
          .doc = "The most tasks that the connector may have; it never gets more than 10,000.",
          .least = 1},
         "Tasks max", width::narrow);
  to.add({.name = "tasks.max.enforce",
          .type = config_type::boolean,
          .default_value = "true",
          .importance = importance::low,
          .doc = "Whether a connector that wants more tasks fails."},
         "Enforce tasks max", width::narrow);
  add_converter_keys(to, known);
  to.group("Transforms", 12);
  to.add({.name = "transforms",
          .type = config_type::list,
          .default_value = "",
          .importance = importance::low,
          .doc = "Names of transforms, in the order in which records go through them."},
         "Transforms", width::wide);
  to.group("Predicates", 13);
  to.add({.name = "predicates",
          .type = config_type::list,
          .default_value = "",
          .importance = importance::low,
          .doc = "Names of predicates that transforms refer to."},
         "Predicates", width::wide);
  to.group("Common", 14);
  to.add({.name = "config.action.reload",
          .default_value = "restart",
          .importance = importance::low,
          .doc = "Has no effect, because the values of config providers never expire.",
          .choices = {"none", "restart"}},
         "Reload Action", width::medium);
  to.group("Error Handling", 1);
  to.add({.name = "errors.retry.timeout",
          .type = config_type::int64,
          .default_value = "0",
          .doc = "Milliseconds for which a failed converter or transform is retried; -1: no limit."},
         "Retry Timeout for Errors", width::medium);
  to.add({.name = "errors.retry.delay.max.ms",
          .type = config_type::int64,
          .default_value = "60000",
          .doc = "The longest backoff between two retries, in milliseconds."},
         "Maximum Delay Between Retries for Errors", width::medium);
  to.add({.name = "errors.tolerance",
          .default_value = "none",
          .doc = "With all, bad records are skipped; with none, they fail the task.",
          .choices = {"none", "all"}},
         "Error Tolerance", width::narrow);
  to.add({.name = "errors.log.enable",
          .type = config_type::boolean,
          .default_value = "false",
          .doc = "Whether each error is logged."},
         "Log Errors", width::narrow);
  to.add({.name = "errors.log.include.messages",
          .type = config_type::boolean,
          .default_value = "false",
          .doc = "Whether the log names the record."},
         "Log Error Details", width::narrow);
  if (is_sink) {
    to.group("Common", 4);
    to.add({.name = "topics",
            .type = config_type::list,
            .default_value = "",
            .importance = importance::high,
            .doc = "The topics to read, separated by commas."},
           "Topics", width::wide);
    to.group("Common", 4);
    to.add({.name = "topics.regex",
            .default_value = "",
            .importance = importance::high,
            .doc = "A regular expression for the topics to read, in Java's syntax. New topics are found within "
                   "three seconds, or within a metadata.max.age.ms that you give its consumer.",
            .check = check_expression},
           "Topics regex", width::wide);
    to.group("Error Handling", 6);
    to.add({.name = "errors.deadletterqueue.topic.name",
            .default_value = "",
            .doc = "The topic for bad records, which is created if missing; empty: none."},
           "Dead Letter Queue Topic Name", width::medium);
    to.add(
        {.name = "errors.deadletterqueue.topic.replication.factor",
         .type = config_type::int16,
         .default_value = "3",
         .doc =
             "Replicas of the dead-letter topic when it is created. If this isn't set, a smaller cluster gets fewer."},
        "Dead Letter Queue Topic Replication Factor", width::medium);
    to.add({.name = "errors.deadletterqueue.context.headers.enable",
            .type = config_type::boolean,
            .default_value = "false",
            .doc = "Whether dead letters get headers with their origin and error."},
           "Enable Error Context Headers", width::medium);
    return out;
  }
  to.group("Topic Creation", 1);
  to.add({.name = "topic.creation.groups",
          .type = config_type::list,
          .default_value = "",
          .importance = importance::low,
          .doc = "Names of groups of topics that are created with their own topic.creation.GROUP.* settings."},
         "Topic Creation Groups", width::wide);
  to.group("Exactly Once Support", 2);
  to.add({.name = "exactly.once.support",
          .default_value = "requested",
          .doc = "With required, the connector is refused unless it and the worker can deliver exactly once.",
          .choices = {"requested", "required"},
          .ignores_case = true},
         "Exactly once support", width::narrow);
  to.add({.name = "transaction.boundary",
          .default_value = "poll",
          .doc = "Where transactions end; it is ignored unless the worker has exactly-once sources enabled.",
          .choices = {"poll", "interval", "connector"},
          .ignores_case = true},
         "Transaction Boundary", width::narrow);
  to.add({.name = "transaction.boundary.interval.ms",
          .type = config_type::int64,
          .importance = importance::low,
          .doc = "Milliseconds of a transaction with the boundary interval; by default the worker's "
                 "offset.flush.interval.ms.",
          .least = 0},
         "Transaction boundary interval", width::narrow);
  to.group("offsets.topic", 1);
  to.add({.name = "offsets.storage.topic",
          .importance = importance::low,
          .doc = "A compacted topic for this connector's offsets, created if missing. They are also written to the "
                 "worker's store, which is read where the topic has none.",
          .check = [](std::string_view text) { return std::string(text.empty() ? "String must be non-empty" : ""); }},
         "Offsets topic", width::wide);
  return out;
}

/// The settings of core/values/common_settings.hpp.
config_definition own_common_keys() {
  const auto flag = [](std::string_view name, const char* otherwise, const char* doc) {
    return config_key{.name = std::string(name), .type = config_type::boolean, .default_value = otherwise, .doc = doc};
  };
  return {flag(values::common::rows, "true", "Whether a sink gets the rows in change events and documents."),
          flag(values::common::apply_changes, "true",
               "Whether a sink upserts and deletes the rows of a table or a keyed view, where it has no other modes."),
          flag(values::common::typed_values, "true",
               "Whether dates and decimals keep their types. With false, they have the forms of Java's connectors."),
          flag(values::common::type_headers, "true",
               "Whether a source with typed values names the types of its plain JSON in the header moldau.types."),
          flag(values::common::strict_masks, "true", "Whether a task fails if a mask provably matches nothing."),
          flag(values::common::iso_times, "false", "Whether a source's plain JSON has dates and times in ISO 8601.")};
}

/// A plug-in's own properties. Groups count from 0 in Kafka's converters, from 1 elsewhere.
std::vector<listed_key> own_keys(const plugin& of) {
  std::vector<listed_key> out;
  std::map<std::string, std::int32_t> orders;
  const std::int32_t first = of.kind == abi::plugin_kind::converter ? 0 : 1;
  for (config_key& one : of.definition()) {
    const std::int32_t order = one.group.empty() ? -1 : first + orders[one.group]++;
    out.push_back({std::move(one), order});
  }
  return out;
}

/// What a key's choices are good for: recommended to people, but other values are taken too.
bool is_free_choice(const config_key& key) {
  return key.name.ends_with("converter") || key.name.ends_with(".version") || key.name.ends_with(".type");
}

void check_keys(std::vector<listed_key> keys, const properties& config, validation& into) {
  for (listed_key& one : keys) {
    config_key checked = one.key;
    if (is_free_choice(checked)) checked.choices.clear();
    config_value value = validate({checked}, config).front();
    value.recommended = is_free_choice(one.key) ? one.key.choices : std::vector<std::string>();
    into.keys.push_back(std::move(one));
    into.values.push_back(std::move(value));
  }
}

void add_mistake(validation& into, std::string_view name, std::string why) {
  const auto found = std::ranges::find(into.values, name, &config_value::name);
  if (found != into.values.end()) {
    found->errors.push_back(std::move(why));
    return;
  }
  into.keys.push_back({.key = {.name = std::string(name)}});
  into.values.push_back({.name = std::string(name), .errors = {std::move(why)}});
}

/// A class that isn't there: Kafka Connect shows null in its place.
void add_unknown(validation& into, const std::string& name, std::string why) {
  add_mistake(into, name, std::move(why));
  std::ranges::find(into.values, name, &config_value::name)->value.reset();
}

/// Transforms, or predicates: each name's class, and what that adds.
void check_named(plugins& known, abi::plugin_kind kind, const properties& config, validation& into) {
  const bool is_transform = kind == abi::plugin_kind::transform;
  const std::string list = is_transform ? "transforms" : "predicates";
  const std::string title = is_transform ? "Transforms" : "Predicates";
  const std::string what = is_transform ? "Transformation" : "Predicate";
  std::set<std::string> seen;
  for (const std::string& name : settings({}, config).list(list)) {
    if (!seen.insert(name).second) {
      add_mistake(into, list, fmt::format("Duplicate alias provided: '{}'", name));
      continue;
    }
    const std::string prefix = fmt::format("{}.{}.", list, name);
    const auto given = config.find(prefix + "type");
    const auto type =
        given == config.end() ? result<const plugin*>(fail(errc::not_found)) : known.find(kind, given->second);
    std::vector<listed_key> keys;
    key_list to(keys);
    to.group(fmt::format("{}: {}", title, name), 0);
    to.add({.name = prefix + "type",
            .type = config_type::class_name,
            .is_required = true,
            .importance = importance::high,
            .doc = fmt::format("The class of '{}'.", name),
            .choices = class_names(known, [&](const plugin& one) { return one.kind == kind; })},
           fmt::format("{} type for {}", what, name), width::wide);
    config_key version{.name = prefix + "plugin.version", .importance = importance::high, .doc = "Its version."};
    if (type) {
      version.default_value = (*type)->version;
      version.choices = {(*type)->version};
    }
    to.add(std::move(version), fmt::format("{} version for {}", what, name), width::wide);
    if (type) {
      config_definition own = (*type)->definition();
      if (is_transform) {
        own.push_back({.name = "negate",
                       .type = config_type::boolean,
                       .default_value = "false",
                       .doc = "Whether it is for records that the predicate doesn't hold for."});
        own.push_back({.name = "predicate", .doc = "Which records it is for."});
      }
      // Kafka's order: what has to be there, then by importance and name.
      std::ranges::sort(own, {}, [](const config_key& key) {
        return std::tuple(!key.is_required || key.default_value.has_value(), key.importance, key.name);
      });
      for (config_key& key : own) {
        const std::string shown = key.display_name.empty() ? key.name : key.display_name;
        const width how_wide = key.width;
        key.name = prefix + key.name;
        to.add(std::move(key), shown, how_wide);
      }
    }
    check_keys(std::move(keys), config, into);
    if (given != config.end() && !type) add_unknown(into, prefix + "type", type.error().message);
    const auto condition = config.find(prefix + "predicate");
    const auto conditions = settings({}, config).list("predicates");
    if (condition != config.end() && std::ranges::find(conditions, condition->second) == conditions.end()) {
      add_mistake(into, prefix + "predicate", fmt::format("There is no predicate '{}'", condition->second));
    }
  }
}

void check_topics(const properties& config, validation& into) {
  const settings with({}, config);
  const bool has_names = !with.list("topics").empty();
  const bool has_expression = !with.text("topics.regex").empty();
  const auto both = [&](const std::string& why) {
    add_mistake(into, "topics", why);
    add_mistake(into, "topics.regex", why);
  };
  if (has_names && has_expression) both("topics and topics.regex are mutually exclusive options, but both are set.");
  if (!has_names && !has_expression) both("Must configure one of topics or topics.regex");
  const std::string dead(with.text("errors.deadletterqueue.topic.name"));
  const auto names = with.list("topics");
  const auto matching = matching_topics(detail::trim(with.text("topics.regex")), {dead});
  const bool is_matched = has_expression && matching && !matching->empty();
  if (!dead.empty() && (std::ranges::find(names, dead) != names.end() || is_matched)) {
    add_mistake(into, "errors.deadletterqueue.topic.name",
                fmt::format("The dead-letter topic '{}' can't be one that the connector reads", dead));
  }
}

/// Whether the worker lets a connector have client properties of its own, and whether they are right.
void check_overrides(const worker_config& worker, const plugin& type, const properties& config, validation& into) {
  const std::string_view policy = override_policy_name(worker.text("connector.client.config.override.policy"));
  const auto allowed = detail::split(worker.text("connector.client.config.override.allowlist"));
  constexpr std::array<std::string_view, 3> principal = {"security.protocol", "sasl.jaas.config", "sasl.mechanism"};
  for (const auto& [name, text] : config) {
    const auto at = name.find(".override.");
    if (at == std::string::npos ||
        (!name.starts_with("producer.") && !name.starts_with("consumer.") && !name.starts_with("admin."))) {
      continue;
    }
    const std::string_view property = std::string_view(name).substr(at + 10);
    const bool is_allowed = policy == "All" ||
                            (policy == "Allowlist" && std::ranges::find(allowed, property) != allowed.end()) ||
                            (policy == "Principal" && std::ranges::find(principal, property) != principal.end());
    if (!is_allowed) {
      add_mistake(into, name, fmt::format("The worker's policy '{}' doesn't let connectors override this", policy));
    }
    // Another URL would get the worker's client secret, or send one of its files to a broker as the token.
    constexpr std::string_view token_url = "sasl.oauthbearer.token.endpoint.url";
    const auto is_same_url = [&](const auto& own) { return own.first.ends_with(token_url) && own.second == text; };
    if (property == token_url && std::ranges::none_of(worker.all(), is_same_url)) {
      add_mistake(
          into, name,
          fmt::format("Connectors may use only a token URL that the worker names, as in producer.{}", token_url));
    }
  }
  const task_id which{std::string(settings({}, config).text("name")), 0};
  const auto check = [&](std::string_view role, const auto& read) {
    if (!read) add_mistake(into, fmt::format("{}.override.", role), read.error().message);
  };
  if (type.kind == abi::plugin_kind::source) {
    check("producer", worker.producer_options(which, config, ""));
  } else {
    check("consumer", worker.consumer_options(which, config));
    if (settings({}, config).text("errors.deadletterqueue.topic.name").empty()) return;
    check("producer", worker.producer_options(which, config, ""));
    check("admin", worker.admin_options(which.connector, config));
  }
}

}  // namespace

std::vector<std::string> validation::errors() const {
  std::vector<std::string> out;
  for (const config_value& one : values) out.insert(out.end(), one.errors.begin(), one.errors.end());
  return out;
}

json definition_json(const listed_key& of) {
  const config_key& key = of.key;
  return {{"name", key.name},
          {"type", type_text(key.type)},
          {"required", key.is_required && !key.default_value},
          {"default_value", key.default_value ? json(*key.default_value) : json()},
          {"importance", importance_text(key.importance)},
          {"documentation", key.doc},
          {"group", key.group.empty() ? json() : json(key.group)},
          {"order_in_group", of.order},
          {"width", width_text(key.width)},
          {"display_name", key.display_name.empty() ? key.name : key.display_name},
          {"dependents", key.dependents}};
}

std::vector<listed_key> listed(plugins& known, const plugin& of) {
  std::vector<listed_key> out;
  if (of.kind == abi::plugin_kind::converter && of.is_for_records) {
    out.push_back({.key = {.name = "converter.type",
                           .is_required = true,
                           .importance = importance::low,
                           .doc = "What it converts: key, value or header. The worker sets it.",
                           .choices = {"key", "value", "header"}}});
  }
  const std::vector<listed_key> own = own_keys(of);
  out.insert(out.end(), own.begin(), own.end());
  if (!of.is_connector()) return out;
  for (listed_key& one : common_keys(known, of)) {
    const auto is_same = [&](const listed_key& each) { return each.key.name == one.key.name; };
    if (std::ranges::none_of(own, is_same)) out.push_back(std::move(one));
  }
  return out;
}

json validation::to_json() const {
  json groups = json::array();
  json configs = json::array();
  setting_types types;
  for (const listed_key& one : keys) types.define(one.key.name, one.key.type);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::string& group = keys[i].key.group;
    if (!group.empty() && std::ranges::find(groups, json(group)) == groups.end()) groups.push_back(group);
    const config_value& one = values[i];
    json value = one.value ? json(hide_url_secrets(*one.value)) : json();
    if (keys[i].key.type == config_type::password && one.value) value = hidden;
    if (one.value && types.hides(one.name, *one.value)) value = hidden;
    configs.push_back({{"definition", definition_json(keys[i])},
                       {"value",
                        {{"name", one.name},
                         {"value", std::move(value)},
                         {"recommended_values", one.recommended},
                         {"errors", one.errors},
                         {"visible", one.is_visible}}}});
  }
  return {{"name", class_name}, {"error_count", errors().size()}, {"groups", groups}, {"configs", configs}};
}

namespace {

/// Whether the text is a value of this type at all.
bool is_readable(config_type type, std::string_view text) {
  switch (type) {
    case config_type::boolean:
      return detail::equals_without_case(detail::trim(text), "true") ||
             detail::equals_without_case(detail::trim(text), "false");
    case config_type::int16:
      return detail::parse<std::int16_t>(text).has_value();
    case config_type::int32:
      return detail::parse<std::int32_t>(text).has_value();
    case config_type::int64:
      return detail::parse<std::int64_t>(text).has_value();
    case config_type::float64:
      return detail::parse<double>(text).has_value();
    default:
      return true;
  }
}

/// Of the connector, and of its transforms, predicates and converters.
setting_types defined_types(plugins& known, const properties& config) {
  setting_types out;
  const auto add = [&](const plugin* type, const std::string& prefix) {
    if (type == nullptr) return;
    for (const config_key& one : type->definition()) out.define(prefix + one.name, one.type);
  };
  const settings with({}, config);
  if (const auto type = known.find_connector(with.text("connector.class"))) add(*type, "");
  for (const std::string_view list : {"transforms", "predicates"}) {
    for (const std::string& one : with.list(list)) {
      const std::string prefix = fmt::format("{}.{}.", list, one);
      add(known.find_any(with.text(prefix + "type")), prefix);
    }
  }
  for (const std::string_view role : {"key.converter", "value.converter", "header.converter"}) {
    if (with.has(role)) add(known.find_any(with.text(role)), fmt::format("{}.", role));
  }
  return out;
}

result<validation> check_connector(plugins& known, const worker_config& worker, const properties& config) {
  const auto given = config.find("connector.class");
  if (given == config.end()) {
    return fail(errc::invalid_argument, "Connector config contains no connector type: 'connector.class' is missing");
  }
  const auto found = known.find_connector(given->second);
  if (!found) return fail(errc::invalid_argument, found.error().message);
  const plugin& type = **found;
  validation out{.class_name = given->second};
  std::vector<listed_key> common = common_keys(known, type);
  for (listed_key& one : common) {
    // Without one of its own a connector has the worker's converters.
    if (!one.key.name.ends_with("converter") && !one.key.name.ends_with("converter.plugin.version")) continue;
    const bool is_version = one.key.name.ends_with("version");
    one.key.default_value = is_version ? std::string(kafka_release) : std::string(worker.text(one.key.name));
    one.key.type = is_version ? config_type::string : config_type::class_name;
  }
  // Kafka Connect's clients get the list that they know, unless the configuration has more.
  for (config_key& key : own_common_keys()) {
    if (config.contains(key.name)) common.push_back({.key = std::move(key)});
  }
  check_keys(std::move(common), config, out);
  for (const char* role : {"key.converter", "value.converter", "header.converter"}) {
    const auto own = config.find(role);
    if (own == config.end()) continue;
    if (const auto real = known.find(abi::plugin_kind::converter, own->second); !real) {
      add_unknown(out, role, real.error().message);
      const auto version = std::ranges::find(out.values, fmt::format("{}.plugin.version", role), &config_value::name) -
                           out.values.begin();
      out.keys[static_cast<std::size_t>(version)].key.default_value.reset();
      out.values[static_cast<std::size_t>(version)] = {.name = fmt::format("{}.plugin.version", role),
                                                       .is_visible = false};
    }
  }
  if (type.kind == abi::plugin_kind::sink) check_topics(config, out);
  for (const config_mistake& one : check_exactly_once(worker, type, config)) add_mistake(out, one.name, one.message);
  check_named(known, abi::plugin_kind::transform, config, out);
  check_named(known, abi::plugin_kind::predicate, config, out);
  check_overrides(worker, type, config, out);

  auto checked = type.validate(config);
  if (!checked) return fail(errc::unknown_server_error, checked.error().message);
  const std::vector<listed_key> keys = own_keys(type);
  const setting_types types = defined_types(known, config);
  for (config_value& value : *checked) {
    // A plug-in that lists common properties too has a say in them, but no second line.
    const auto common_one = std::ranges::find(out.values, value.name, &config_value::name);
    if (common_one != out.values.end()) {
      common_one->errors.insert(common_one->errors.end(), value.errors.begin(), value.errors.end());
      continue;
    }
    const auto key = std::ranges::find(keys, value.name, [](const listed_key& one) { return one.key.name; });
    const config_key undefined{.name = value.name, .type = types.find(value.name).value_or(config_type::string)};
    out.keys.push_back(key != keys.end() ? *key : listed_key{.key = undefined});
    out.values.push_back(std::move(value));
  }
  if (const auto rules = topic_to_make(config, "any"); !rules)
    add_mistake(out, "topic.creation.groups", rules.error().message);
  return out;
}

/// A sentence to append to a mistake that a reference without its provider may have caused. Empty if there is none.
std::string describe_unresolved_reference(const properties& resolved) {
  for (const auto& [name, text] : resolved) {
    if (!text.contains("${file:") && !text.contains("${env:") && !text.contains("${dir:")) continue;
    return fmt::format(". The reference in {} isn't resolved: check its key, and config.providers in the worker's file",
                       name);
  }
  return {};
}

}  // namespace

result<validation> validate_connector(plugins& known, const worker_config& worker, const properties& config,
                                      const resolver& by) {
  MOLDAU_TRY_ASSIGN(const resolved_config resolved, resolved_config::of(config, by));
  auto out = check_connector(known, worker, resolved.values());
  if (!out) return fail(out.error().code, resolved.hide_in(out.error().message));
  for (std::size_t i = 0; i < out->values.size(); ++i) {
    config_value& one = out->values[i];
    // Kafka Connect shows null for what it can't read.
    if (one.value && !is_readable(out->keys[i].key.type, *one.value)) one.value.reset();
    const auto given = config.find(one.name);
    if (given != config.end() && one.value && resolved.values().at(one.name) != given->second) {
      one.value = given->second;
    }
    for (std::string& why : one.errors)
      why = resolved.hide_in(std::move(why)) + describe_unresolved_reference(resolved.values());
  }
  return out;
}

properties without_secrets(plugins& known, const properties& config) {
  const setting_types types = defined_types(known, config);
  properties out = config;
  for (auto& [name, text] : out) text = types.hides(name, text) ? std::string(hidden) : hide_url_secrets(text);
  return out;
}

result<void> keep_secrets(plugins& known, properties& given, const properties& before) {
  if (std::ranges::none_of(given, [](const auto& one) { return one.second.contains(hidden); })) return {};
  const setting_types types = defined_types(known, given);
  const setting_types types_before = before.empty() ? setting_types() : defined_types(known, before);
  for (auto& [name, text] : given) {
    const auto stored = before.find(name);
    std::optional<std::string> restored;
    if (text == hidden &&
        (is_secret_setting(name, types.find(name)) || is_secret_setting(name, types_before.find(name)))) {
      if (stored != before.end()) restored = stored->second;
    } else {
      restored = restore_url_secrets(text, stored == before.end() ? std::string_view() : stored->second);
    }
    if (!restored) {
      return fail(errc::invalid_argument,
                  fmt::format("{} has {} for a password that this connector doesn't have: write it out", name, hidden));
    }
    text = *std::move(restored);
  }
  return {};
}

}  // namespace moldau::connect
