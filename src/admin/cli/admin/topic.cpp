#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

#include "admin/cli/admin/loss_warnings.hpp"
#include "admin/cli/admin/propagation.hpp"
#include "admin/cli/admin/removals.hpp"
#include "admin/cli/admin/topic_sizes.hpp"
#include "admin/cli/commands.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/parser/suggest.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/units.hpp"
#include "core/config/definition.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

namespace {

result<client::admin> connect(const context& in) {
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  return client::admin::make(std::move(options));
}

std::string ids(const std::vector<broker_id>& of) {
  std::string out;
  for (const broker_id id : of) out += (out.empty() ? "" : ",") + std::to_string(id.value());
  return out.empty() ? "-" : out;
}

void add_size(json& to, const stored_size& size) {
  to["size_bytes"] = size.local_bytes ? json(*size.local_bytes) : json(nullptr);
  if (size.remote_bytes) to["remote_bytes"] = *size.remote_bytes;
}

/// One line a topic; the exit code.
int show_outcomes(const context& in, const client::outcomes<std::string>& all, std::string_view done,
                  errc forgiven = errc::none) {
  int code = exit_ok;
  json shown = json::array();
  for (const auto& [name, outcome] : all) {
    const bool is_fine = outcome || outcome.error().code == forgiven;
    if (in.output == output_form::json) {
      shown.push_back({{"topic", name}, {"ok", is_fine}});
      if (!outcome) shown.back()["error"] = moldau::name(outcome.error().code);
    } else if (outcome) {
      fmt::print("{} {}\n", done, name);
    }
    if (!is_fine) code = report(outcome.error(), name);
  }
  if (in.output == output_form::json) print_json(shown);
  return code;
}

std::vector<std::string> changed_topics(const client::outcomes<std::string>& all, bool validate_only) {
  std::vector<std::string> names;
  for (const auto& [name, outcome] : all) {
    if (outcome && !validate_only) names.push_back(name);
  }
  return names;
}

/// What was set for each of these topics itself, asked for many at a time: a far cluster takes long for each question.
client::outcomes<std::string, std::vector<client::config_entry>> own_configs(client::admin& admin,
                                                                             const std::vector<std::string>& names) {
  constexpr std::size_t at_once = 100;
  client::outcomes<std::string, std::vector<client::config_entry>> out;
  for (std::size_t from = 0; from < names.size(); from += at_once) {
    std::vector<client::config_resource> resources;
    for (std::size_t i = from; i < std::min(from + at_once, names.size()); ++i) {
      resources.push_back({client::resource_type::topic, names[i]});
    }
    auto described = admin.describe_configs(std::move(resources)).get();
    if (!described) {
      for (std::size_t i = from; i < names.size(); ++i) out[names[i]] = std::unexpected(described.error());
      break;
    }
    for (auto& [resource, entries] : *described) {
      if (entries)
        std::erase_if(*entries, [](const auto& entry) { return entry.source != client::config_source::topic; });
      out[resource.name] = std::move(entries);
    }
  }
  return out;
}

client::outcomes<std::string> by_topic_name(const client::outcomes<client::config_resource>& all) {
  client::outcomes<std::string> out;
  for (const auto& [resource, outcome] : all) out[resource.name] = outcome;
  return out;
}

/// Errors: a partition can't be reached, or ends before its offset.
result<void> check_deletions(client::admin& admin, const std::map<topic_partition, offset>& ends) {
  std::map<topic_partition, client::offset_spec> wanted;
  for (const auto& [partition, end] : ends) wanted[partition] = client::offset_spec::latest();
  MOLDAU_TRY_ASSIGN(const auto found, admin.list_offsets(std::move(wanted)).get());
  for (const auto& [partition, latest] : found) {
    MOLDAU_TRY(latest);
    if (const offset end = ends.at(partition); end < offset(-1) || end > latest->offset) {
      return fail(errc::offset_out_of_range,
                  fmt::format("partition {} of '{}' has no offset {}: it ends at {}", partition.partition.value(),
                              partition.topic, end.value(), latest->offset.value()));
    }
  }
  return {};
}

/// Names that aren't there get the nearest one that is.
void suggest_topic(client::admin& admin, const std::string& name) {
  const auto all = admin.list_topics().get();
  if (!all) return;
  std::vector<std::string> names;
  for (const auto& topic : *all) names.push_back(topic.name);
  if (const std::string near = nearest(name, names); !near.empty())
    io::tell(fmt::format("  did you mean '{}'?\n", near));
}

/// Puts the largest first, counting the larger of its local and remote parts. Returns the sizes by topic.
result<std::map<std::string, stored_size>> sort_by_size(const context& in, client::admin& admin,
                                                        std::vector<client::listed_topic>& topics) {
  std::map<std::string, stored_size> out;
  if (topics.empty()) return out;
  std::vector<std::string> names;
  names.reserve(topics.size());
  for (const client::listed_topic& one : topics) names.push_back(one.name);
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_topics(std::move(names)).get());
  auto sizes = read_partition_sizes(in, admin, described);
  for (const auto& [name, topic] : described) {
    if (!topic) continue;
    stored_size& total = out[name] = {.local_bytes = 0};
    for (const auto& partition : topic->partitions) total.add(sizes[{name, partition.id}]);
  }
  std::ranges::sort(topics, {}, [&](const client::listed_topic& one) {
    const stored_size& size = out[one.name];
    return std::pair(-std::max(size.local_bytes, size.remote_bytes).value_or(-1), std::string_view(one.name));
  });
  if (!out[topics.back().name].local_bytes)
    io::note("topics of unknown size come last: a leader didn't respond, or this user lacks Describe on the cluster");
  return out;
}

}  // namespace

int topic_list(const context& in, const topic_arguments& told) {
  auto admin = connect(in);
  if (!admin) return report(admin.error());
  auto topics = admin->list_topics().get();
  if (!topics) return report(in, topics.error(), "listing topics");
  std::ranges::sort(*topics, {}, &client::listed_topic::name);
  if (!told.internal) std::erase_if(*topics, [](const auto& topic) { return topic.is_internal; });
  const bool has_sizes = told.order == "size";
  auto sizes = has_sizes ? sort_by_size(in, *admin, *topics) : std::map<std::string, stored_size>();
  if (!sizes) return report(in, sizes.error(), "reading the topics' sizes");
  if (in.output == output_form::json) {
    json out = json::array();
    for (const auto& topic : *topics) {
      out.push_back({{"name", topic.name},
                     {"id", topic.id.to_string()},
                     {"internal", topic.is_internal},
                     {"partitions", topic.partitions},
                     {"replication_factor", topic.replication_factor}});
      if (has_sizes) add_size(out.back(), (*sizes)[topic.name]);
    }
    print_json(out);
    return exit_ok;
  }
  std::vector<std::string> titles{"TOPIC", "PARTITIONS", "REPLICAS"};
  if (has_sizes) titles.emplace_back("SIZE");
  table out(std::move(titles));
  for (const auto& topic : *topics) {
    std::vector<std::string> row{topic.name, std::to_string(topic.partitions),
                                 std::to_string(topic.replication_factor)};
    if (has_sizes) row.push_back((*sizes)[topic.name].to_text());
    out.add(std::move(row));
  }
  fmt::print("{}", out.to_text());
  return exit_ok;
}

int topic_create(const context& in, const topic_arguments& told) {
  const auto configs = parse_properties_with_units(told.configs);
  if (!configs) return report(configs.error());
  auto admin = connect(in);
  if (!admin) return report(admin.error());
  std::vector<client::new_topic> topics;
  for (const std::string& name : told.names) {
    topics.push_back({.name = name,
                      .partitions = told.partitions.value_or(-1),
                      .replication_factor = told.replication_factor.value_or(-1),
                      .assignments = {},
                      .configs = *configs});
  }
  const auto done = admin->create_topics(std::move(topics), told.validate_only).get();
  if (!done) return report(in, done.error(), "creating topics");
  wait_for_brokers(in, *admin, changed_topics(client::without_values(*done), told.validate_only),
                   [](const std::string&, const client::described_topic* topic) { return topic != nullptr; });
  const int code = show_outcomes(in, client::without_values(*done), told.validate_only ? "would create" : "created",
                                 told.if_missing ? errc::topic_already_exists : errc::none);
  for (const auto& [key, value] : *configs) {
    if (config::find_topic_definition(key) != nullptr) continue;
    if (const auto near = config::nearest_topic_name(key); !near.empty()) {
      io::tell(fmt::format("  did you mean '{}'?\n", near));
    }
  }
  return code;
}

int topic_delete(const context& in, const topic_arguments& told) {
  auto admin = connect(in);
  if (!admin) return report(admin.error());
  const auto found = admin->describe_topics(told.names).get();
  if (!found) return report(in, found.error(), "deleting topics");
  if (!told.internal) {
    for (const auto& [name, topic] : *found) {
      if (!topic || !topic->is_internal) continue;
      return report_usage(
          fmt::format("'{}' is an internal topic that the cluster needs: --internal deletes it all the same", name));
    }
  }
  auto warnings = service_topic_warnings(in, *admin, told.names);
  const auto done = admin->delete_topics(told.names).get();
  if (!done) return report(in, done.error(), "deleting topics");
  for (const std::string& name : changed_topics(*done, false)) {
    print_warnings({deleted_topic_warning(name)});
    print_warnings(warnings[name]);
  }
  // A client may have created the topic again by now, with another id.
  wait_for_brokers(in, *admin, changed_topics(*done, false),
                   [&](const std::string& name, const client::described_topic* topic) {
                     const auto& before = found->at(name);
                     return topic == nullptr || (before && before->id != topic->id);
                   });
  const int code = show_outcomes(in, *done, "deleted", told.if_exists ? errc::unknown_topic_or_partition : errc::none);
  for (const auto& [name, outcome] : *done) {
    if (!outcome && !told.if_exists && outcome.error().code == errc::unknown_topic_or_partition)
      suggest_topic(*admin, name);
  }
  return code;
}

int topic_describe(const context& in, const topic_arguments& told) {
  auto admin = connect(in);
  if (!admin) return report(admin.error());
  std::vector<std::string> names = told.names;
  if (names.empty()) {
    const auto all = admin->list_topics().get();
    if (!all) return report(in, all.error(), "listing topics");
    for (const auto& topic : *all) {
      if (told.internal || !topic.is_internal) names.push_back(topic.name);
    }
    if (names.empty()) {
      if (in.output == output_form::json) print_json(json::array());
      return exit_ok;
    }
  }
  const auto found = admin->describe_topics(names).get();
  if (!found) return report(in, found.error(), "describing topics");
  std::vector<std::string> there;
  for (const auto& [name, outcome] : *found) {
    if (outcome) there.push_back(name);
  }
  auto all_configs = own_configs(*admin, there);
  auto sizes = read_partition_sizes(in, *admin, *found);
  int code = exit_ok;
  json shown = json::array();
  for (const auto& [name, outcome] : *found) {
    if (!outcome) {
      code = report(outcome.error());
      if (outcome.error().code == errc::unknown_topic_or_partition) suggest_topic(*admin, name);
      continue;
    }
    const auto& read_configs = all_configs[name];
    const auto configs = read_configs.value_or(std::vector<client::config_entry>());
    stored_size total{.local_bytes = 0};
    for (const auto& p : outcome->partitions) total.add(sizes[{name, p.id}]);
    if (in.output == output_form::json) {
      json topic = {{"name", name}, {"id", outcome->id.to_string()}, {"internal", outcome->is_internal}};
      topic["configs"] = read_configs ? json::object() : json(nullptr);
      for (const auto& entry : configs) topic["configs"][entry.name] = entry.value ? json(*entry.value) : json(nullptr);
      topic["partitions"] = json::array();
      for (const auto& p : outcome->partitions) {
        const auto numbers = [](const std::vector<broker_id>& of) {
          json out = json::array();
          for (const broker_id id : of) out.push_back(id.value());
          return out;
        };
        topic["partitions"].push_back({{"partition", p.id.value()},
                                       {"leader", p.leader.value()},
                                       {"leader_epoch", p.leader_epoch.value()},
                                       {"replicas", numbers(p.replicas)},
                                       {"in_sync_replicas", numbers(p.in_sync_replicas)},
                                       {"offline_replicas", numbers(p.offline_replicas)}});
        add_size(topic["partitions"].back(), sizes[{name, p.id}]);
      }
      add_size(topic, total);
      if (!read_configs) topic["configs_error"] = moldau::name(read_configs.error().code);
      shown.push_back(std::move(topic));
      continue;
    }
    fmt::print("{}  id {}  {}{}  size {}\n", printable(name), outcome->id.to_string(),
               counted(outcome->partitions.size(), "partition", "partitions"), outcome->is_internal ? "  internal" : "",
               total.to_text());
    if (!read_configs) fmt::print("  properties unknown: {}\n", printable(read_configs.error().message));
    for (const auto& entry : configs) fmt::print("  {}={}\n", entry.name, printable(entry.value.value_or("")));
    table out({"  PARTITION", "LEADER", "EPOCH", "REPLICAS", "IN SYNC", "OFFLINE", "SIZE"});
    for (const auto& p : outcome->partitions) {
      out.add({fmt::format("  {}", p.id.value()), p.leader == no_broker ? "none" : std::to_string(p.leader.value()),
               std::to_string(p.leader_epoch.value()), ids(p.replicas), ids(p.in_sync_replicas),
               ids(p.offline_replicas), sizes[{name, p.id}].to_text()});
    }
    fmt::print("{}", out.to_text());
  }
  if (in.output == output_form::json) print_json(shown);
  return code;
}

int topic_alter(const context& in, const topic_arguments& told) {
  if (!told.partitions && told.configs.empty() && told.removed_configs.empty()) {
    return report_usage("nothing to alter: give --partitions, --config or --delete-config");
  }
  const auto configs = parse_properties_with_units(told.configs);
  if (!configs) return report(configs.error());
  auto admin = connect(in);
  if (!admin) return report(admin.error());
  std::map<client::config_resource, std::vector<client::config_change>> changes;
  for (const std::string& name : told.names) {
    std::vector<client::config_change> list;
    for (const auto& [key, value] : *configs) list.push_back({.name = key, .value = value});
    for (const std::string& key : told.removed_configs) {
      list.push_back({.name = key, .what = client::config_change::operation::remove, .value = {}});
    }
    const client::config_resource topic{client::resource_type::topic, name};
    if (const auto fine = check_removals(*admin, topic, list); !fine) return report(fine.error(), name);
    if (!list.empty()) changes[topic] = std::move(list);
  }
  int code = exit_ok;
  // As JSON there is one answer a topic, whatever was changed of it: its first failure, if there is one.
  client::outcomes<std::string> all;
  const auto show = [&](const client::outcomes<std::string>& some, std::string_view done) {
    if (in.output == output_form::table) code = std::max(code, show_outcomes(in, some, done));
    for (const auto& [name, outcome] : some) {
      if (auto& known = all[name]; known) known = outcome;
    }
  };
  std::map<std::string, client::new_partitions> totals;
  if (told.partitions) {
    for (const std::string& name : told.names) totals[name] = {.total = *told.partitions, .assignments = {}};
    const auto present = admin->describe_topics(told.names).get();
    if (!present) return report(in, present.error(), "adding partitions");
    for (const auto& [name, topic] : *present) {
      if (!topic || std::ssize(topic->partitions) != *told.partitions) continue;
      totals.erase(name);
      all[name] = {};
      if (in.output == output_form::table)
        fmt::print("{} has {} already\n", name, counted(topic->partitions.size(), "partition", "partitions"));
    }
  }
  if (!totals.empty() && !changes.empty() && !told.validate_only) {
    // Partitions can't be removed again, so a topic gets either both changes or none.
    auto checked = admin->create_partitions(totals, true).get();
    if (!checked) return report(in, checked.error(), "adding partitions");
    const auto settings = admin->alter_configs(changes, true).get();
    if (!settings) return report(in, settings.error(), "altering configs");
    for (const auto& [name, outcome] : by_topic_name(*settings)) {
      if ((*checked)[name]) (*checked)[name] = outcome;
    }
    std::erase_if(*checked, [](const auto& entry) { return entry.second.has_value(); });
    for (const auto& [name, refusal] : *checked) {
      totals.erase(name);
      changes.erase({client::resource_type::topic, name});
    }
    show(*checked, {});
  }
  if (!totals.empty()) {
    auto warnings = service_topic_warnings(in, *admin, told.names);
    const auto done = admin->create_partitions(std::move(totals), told.validate_only).get();
    if (!done) return report(in, done.error(), "adding partitions");
    for (const std::string& name : changed_topics(*done, false)) print_warnings(warnings[name]);
    wait_for_brokers(in, *admin, changed_topics(*done, told.validate_only),
                     [&](const std::string&, const client::described_topic* topic) {
                       return topic != nullptr && std::ssize(topic->partitions) >= *told.partitions;
                     });
    show(*done, told.validate_only ? "would alter" : "altered");
  }
  if (!changes.empty()) {
    std::map<std::string, std::vector<std::string>> warnings;
    for (const auto& [topic, list] : changes) warnings[topic.name] = config_warnings(in, *admin, topic, list);
    const auto done = admin->alter_configs(std::move(changes), told.validate_only).get();
    if (!done) return report(in, done.error(), "altering configs");
    const client::outcomes<std::string> by_name = by_topic_name(*done);
    for (const std::string& name : changed_topics(by_name, false)) print_warnings(warnings[name]);
    show(by_name, told.validate_only ? "would configure" : "configured");
  }
  return in.output == output_form::json ? show_outcomes(in, all, {}) : code;
}

int topic_delete_records(const context& in, const std::string& topic, const std::vector<std::string>& before) {
  std::map<topic_partition, offset> ends;
  for (const std::string& text : before) {
    std::int32_t partition = 0;
    std::int64_t end = -1;
    const std::size_t colon = text.find(':');
    const char* stop = text.data() + std::min(colon, text.size());
    const auto first = std::from_chars(text.data(), stop, partition);
    const bool has_end = colon != std::string::npos && text.substr(colon + 1) != "end";
    const char* last = text.data() + text.size();
    const auto second = has_end ? std::from_chars(stop + 1, last, end) : std::from_chars_result{last, std::errc()};
    if (colon == std::string::npos || first.ec != std::errc() || first.ptr != stop || second.ec != std::errc() ||
        second.ptr != last || (has_end && end < 0)) {
      return report_usage(fmt::format("'{}' should be partition:offset, or partition:end for everything", text));
    }
    if (ends.try_emplace({topic, partition_id(partition)}, offset(end)).first->second != offset(end)) {
      return report_usage(fmt::format("partition {} is given with two offsets", partition));
    }
  }
  auto admin = connect(in);
  if (!admin) return report(admin.error());
  // The brokers treat each partition by itself, so a mistake in one wouldn't stop the deletion in the others.
  if (const auto checked = ends.size() > 1 ? check_deletions(*admin, ends) : result<void>(); !checked) {
    return report(in, checked.error(), "nothing was deleted");
  }
  auto warnings = service_topic_warnings(in, *admin, {topic});
  const auto done = admin->delete_records(std::move(ends)).get();
  if (!done) return report(in, done.error(), "deleting records");
  if (std::ranges::any_of(*done, [](const auto& one) { return one.second && *one.second > offset(0); })) {
    print_warnings({fmt::format("{}: The records before the new first offsets are deleted for good.", topic)});
    print_warnings(warnings[topic]);
  }
  int code = exit_ok;
  json shown = json::array();
  for (const auto& [partition, outcome] : *done) {
    if (!outcome) {
      code = report(outcome.error());
    } else if (in.output == output_form::json) {
      shown.push_back(
          {{"topic", partition.topic}, {"partition", partition.partition.value()}, {"first_offset", outcome->value()}});
    } else {
      fmt::print("{} {} begins at offset {} now\n", partition.topic, partition.partition.value(), outcome->value());
    }
  }
  if (in.output == output_form::json) print_json(shown);
  return code;
}

}  // namespace moldau::cli
