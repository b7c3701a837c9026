#include "admin/operations/setting_effects.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <limits>
#include <optional>
#include <string_view>

#include "moldau/connect/config.hpp"

namespace moldau::operations {
namespace {

/// Empty if it is unknown.
using setting_value = std::optional<std::string>;

/// No value of these deletes a record. Local retention removes only copies of uploaded segments.
constexpr auto harmless_setting_prefixes = std::to_array<std::string_view>(
    {"compression.", "errors.deadletterqueue.", "file.delete.delay.ms", "flush.", "follower.replication.", "index.",
     "leader.replication.", "local.retention.", "max.message.bytes", "message.", "min.insync.replicas", "preallocate",
     "remote.log.copy.disable",
     // Schema validation checks only new records.
     "confluent.key.", "confluent.value.", "moldau.key.", "moldau.value.", "redpanda.key.", "redpanda.value."});
/// Lowering one of these lets compaction remove records sooner.
constexpr auto compaction_delays = std::to_array<std::string_view>(
    {"delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio"});

/// The value that a setting has without the topic's own.
setting_value inherited_value(const client::config_entry& of) {
  if (of.source != client::config_source::topic) return of.value;
  for (const client::config_synonym& one : of.synonyms) {
    if (one.source == client::config_source::topic || !one.value) continue;
    const double unit_ms = one.name.ends_with(".hours") ? 3'600'000 : one.name.ends_with(".minutes") ? 60'000 : 0;
    if (unit_ms == 0) return one.value;
    return connect::detail::parse<double>(*one.value).transform([&](double count) {
      return fmt::format("{}", count * unit_ms);
    });
  }
  return std::nullopt;
}

bool may_contain(const setting_value& list, std::string_view item) {
  return !list || list->contains(item);
}

bool may_be_true(const setting_value& flag) {
  return !flag || !connect::detail::equals_without_case(connect::detail::trim(*flag), "false");
}

/// A topic's settings before and after some changes.
class changed_settings {
 public:
  changed_settings(const std::vector<client::config_entry>& settings, const std::vector<client::config_change>& changes)
      : settings_(settings), changes_(changes) {}

  [[nodiscard]] setting_value before(std::string_view name) const {
    const auto found = std::ranges::find(settings_, name, &client::config_entry::name);
    return found == settings_.end() ? std::nullopt : found->value;
  }

  [[nodiscard]] setting_value after(std::string_view name) const {
    using operation = client::config_change::operation;
    const auto change = std::ranges::find(changes_, name, &client::config_change::name);
    if (change == changes_.end()) return before(name);
    if (change->what == operation::set) return change->value;
    const auto found = std::ranges::find(settings_, name, &client::config_entry::name);
    if (found == settings_.end() || !found->value) return std::nullopt;
    if (change->what == operation::remove) return inherited_value(*found);
    if (change->what == operation::append) return *found->value + "," + change->value;
    std::vector<std::string> items = connect::detail::split(*found->value);
    for (const std::string& item : connect::detail::split(change->value)) std::erase(items, item);
    return fmt::format("{}", fmt::join(items, ","));
  }

  [[nodiscard]] bool may_fall(std::string_view name) const {
    const auto [from, to] = std::pair(limit_of(before(name)), limit_of(after(name)));
    return to != unlimited && (!from || !to || *to < *from);
  }
  [[nodiscard]] bool may_gain(std::string_view name, std::string_view item) const {
    return may_contain(after(name), item) && !before(name).value_or("").contains(item);
  }
  [[nodiscard]] bool may_turn_on(std::string_view name) const {
    return may_be_true(after(name)) && before(name) != "true";
  }
  [[nodiscard]] bool is_limited(std::string_view name) const { return limit_of(after(name)) != unlimited; }

 private:
  static constexpr double unlimited = std::numeric_limits<double>::infinity();

  static std::optional<double> limit_of(const setting_value& text) {
    const auto number = connect::detail::parse<double>(connect::detail::trim(text.value_or("")));
    return number && *number < 0 ? unlimited : number;
  }

  const std::vector<client::config_entry>& settings_;
  const std::vector<client::config_change>& changes_;
};

std::string policy_losses(const changed_settings& topic) {
  std::string out;
  if (topic.may_gain("cleanup.policy", "delete") &&
      (topic.is_limited("retention.ms") || topic.is_limited("retention.bytes"))) {
    out = "Records beyond the retention will be deleted for good, also the last one of each key.";
  }
  if (topic.may_gain("cleanup.policy", "compact")) {
    out += out.empty() ? "" : " ";
    out += "All records but the last one of each key will be deleted for good.";
  }
  return out;
}

/// Empty if the change of this setting deletes nothing.
std::string losses_by_setting(const changed_settings& topic, const std::string& name) {
  const bool deletes = may_contain(topic.after("cleanup.policy"), "delete");
  const bool compacts = may_contain(topic.after("cleanup.policy"), "compact");
  const auto when = [](bool holds, std::string sentence) { return holds ? std::move(sentence) : std::string(); };
  if (name == "cleanup.policy") return policy_losses(topic);
  if (name == "retention.ms" || name == "retention.bytes") {
    return when(deletes && topic.may_fall(name),
                fmt::format("Records beyond the new {} will be deleted for good.", name));
  }
  if (std::ranges::count(compaction_delays, name) > 0) {
    return when(compacts && topic.may_fall(name),
                fmt::format("With the new {}, compaction deletes records or tombstones sooner.", name));
  }
  // Neither compaction nor the limit on size touches the active segment.
  if (name.starts_with("segment.")) {
    const bool is_cleaned = compacts || (deletes && topic.is_limited("retention.bytes"));
    return when(is_cleaned && (name == "segment.jitter.ms" || topic.may_fall(name)),
                fmt::format("With the new {}, recent records are compacted or deleted sooner.", name));
  }
  if (name == "remote.storage.enable") {
    return when(may_be_true(topic.before(name)) && topic.after(name) != "true",
                "Records that are only in the object store will be deleted for good.");
  }
  if (name == "remote.log.delete.on.disable") {
    return when(topic.may_turn_on(name), "Turning tiering off then deletes the records in the object store.");
  }
  if (name == "unclean.leader.election.enable") {
    return when(topic.may_turn_on(name), "A replica that lacks records may become the leader, and they are then lost.");
  }
  const auto is_prefix = [&](std::string_view prefix) { return name.starts_with(prefix); };
  return when(std::ranges::none_of(harmless_setting_prefixes, is_prefix),
              fmt::format("The effect of {} is unknown here, so it may delete records.", name));
}

}  // namespace

std::vector<std::string> describe_losses(const std::vector<client::config_entry>& settings,
                                         const std::vector<client::config_change>& changes) {
  const changed_settings topic(settings, changes);
  std::vector<std::string> out;
  for (const client::config_change& change : changes) {
    if (std::string losses = losses_by_setting(topic, change.name); !losses.empty()) out.push_back(std::move(losses));
  }
  return out;
}

bool may_be_compacted(const std::vector<client::config_entry>& settings) {
  const std::vector<client::config_change> none;
  return may_contain(changed_settings(settings, none).before("cleanup.policy"), "compact");
}

}  // namespace moldau::operations
