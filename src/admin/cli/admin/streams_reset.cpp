#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "admin/cli/admin/loss_warnings.hpp"
#include "admin/cli/admin/streams.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {
namespace {

struct reset_plan {
  std::map<topic_partition, client::committed_offset> committed;
  std::map<topic_partition, client::committed_offset> targets;
  std::vector<std::string> deleted_topics;
  std::size_t members = 0;
};

bool is_internal_topic_of(std::string_view application, std::string_view topic) {
  if (!topic.starts_with(fmt::format("{}-", application))) return false;
  topic.remove_prefix(application.size() + 1);
  if (topic.ends_with("-changelog") || topic.ends_with("-repartition")) return true;
  // The topics of foreign-key joins, with a name and without.
  return topic.ends_with("-subscription-registration-topic") || topic.ends_with("-subscription-response-topic") ||
         (topic.starts_with("KTABLE-FK-JOIN-SUBSCRIPTION-") && topic.ends_with("-topic"));
}

result<std::vector<std::string>> find_internal_topics(client::admin& admin, const streams_reset_arguments& told,
                                                      const std::vector<client::listed_topic>& topics) {
  for (const std::string& name : told.internal_topics) {
    if (is_internal_topic_of(told.application, name)) continue;
    return fail(errc::invalid_argument,
                fmt::format("'{}' is no changelog or repartition topic of '{}'", name, told.application));
  }
  if (!told.internal_topics.empty()) return told.internal_topics;
  MOLDAU_TRY_ASSIGN(const auto groups, admin.list_groups().get());
  std::vector<std::string> out;
  for (const client::listed_topic& topic : topics) {
    if (!is_internal_topic_of(told.application, topic.name) || std::ranges::count(told.inputs, topic.name) > 0)
      continue;
    // "orders-eu-totals-changelog" could belong to "orders" or to "orders-eu".
    const auto other = std::ranges::find_if(groups, [&](const client::listed_group& group) {
      return group.id != told.application && is_internal_topic_of(group.id, topic.name);
    });
    if (other != groups.end()) {
      return fail(errc::invalid_argument,
                  fmt::format("topic '{}' may belong to the application '{}': name the topics to delete with "
                              "--internal-topic",
                              topic.name, other->id));
    }
    out.push_back(topic.name);
  }
  std::ranges::sort(out);
  return out;
}

result<reset_plan> plan_reset(client::admin& admin, const streams_reset_arguments& told) {
  reset_plan out;
  MOLDAU_TRY_ASSIGN(const auto groups, admin.describe_groups({told.application}).get());
  const auto& group = groups.at(told.application);
  if (!group && group.error().code != errc::group_id_not_found) return std::unexpected(group.error());
  if (group) {
    out.members = group->members.size();
    MOLDAU_TRY_ASSIGN(out.committed, admin.group_offsets(told.application).get());
  }
  MOLDAU_TRY_ASSIGN(const auto topics, admin.list_topics().get());
  MOLDAU_TRY_ASSIGN(out.deleted_topics, find_internal_topics(admin, told, topics));

  std::set<std::string> inputs(told.inputs.begin(), told.inputs.end());
  for (const auto& [partition, position] : out.committed) {
    if (told.inputs.empty() && !is_internal_topic_of(told.application, partition.topic)) inputs.insert(partition.topic);
  }
  std::map<topic_partition, client::offset_spec> asked;
  for (const std::string& name : inputs) {
    const auto topic = std::ranges::find(topics, name, &client::listed_topic::name);
    if (topic == topics.end())
      return fail(errc::unknown_topic_or_partition, fmt::format("there is no topic '{}'", name));
    for (std::size_t i = 0; i < topic->partitions; ++i) {
      asked[{name, partition_id(static_cast<std::int32_t>(i))}] =
          told.to == "latest" ? client::offset_spec::latest() : client::offset_spec::earliest();
    }
  }
  if (asked.empty() && out.deleted_topics.empty()) {
    return fail(errc::group_id_not_found,
                fmt::format("'{}' has neither committed offsets nor topics of its own", told.application));
  }
  if (asked.empty() && told.to == "latest") {
    return fail(errc::invalid_argument,
                fmt::format("'{}' has committed no offsets, so its input topics aren't known: name them with --topic",
                            told.application));
  }
  if (asked.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_offsets(std::move(asked)).get());
  for (const auto& [partition, found] : listed) {
    if (!found) return std::unexpected(found.error());
    // Without metadata, the stream's time starts over too.
    out.targets[partition] = {.offset = found->offset};
  }
  return out;
}

/// The first failure of a call with several outcomes. `harmless` means that there is nothing left to do.
template <typename Outcomes>
result<void> all_succeeded(const result<Outcomes>& call, errc harmless = errc::none) {
  if (!call) return std::unexpected(call.error());
  for (const auto& [key, outcome] : *call) {
    if (!outcome && outcome.error().code != harmless) return std::unexpected(outcome.error());
  }
  return {};
}

/// The offsets come first: the group refuses them while an instance runs, and nothing is deleted then.
result<void> carry_out_reset(client::admin& admin, const std::string& application, const reset_plan& plan) {
  if (plan.members > 0) MOLDAU_TRY(all_succeeded(admin.remove_members(application).get(), errc::unknown_member_id));
  std::map<topic_partition, client::committed_offset> offsets = plan.targets;
  std::vector<topic_partition> obsolete;
  for (const auto& [partition, position] : plan.committed) {
    if (std::ranges::count(plan.deleted_topics, partition.topic) > 0) {
      obsolete.push_back(partition);
    } else if (!plan.deleted_topics.empty()) {
      // The metadata of the other commits describes the changelogs that are deleted below.
      offsets.try_emplace(partition, client::committed_offset{.offset = position.offset});
    }
  }
  if (!offsets.empty()) MOLDAU_TRY(all_succeeded(admin.alter_group_offsets(application, std::move(offsets)).get()));
  if (!obsolete.empty()) MOLDAU_TRY(all_succeeded(admin.delete_group_offsets(application, obsolete).get()));
  if (plan.deleted_topics.empty()) return {};
  return all_succeeded(admin.delete_topics(plan.deleted_topics).get(), errc::unknown_topic_or_partition);
}

void print_reset(const context& in, const reset_plan& plan, bool is_done) {
  json offsets = json::array();
  table out({"TOPIC", "PARTITION", "COMMITTED", is_done ? "RESET TO" : "WOULD RESET TO"});
  for (const auto& [partition, target] : plan.targets) {
    const auto before = plan.committed.find(partition);
    const bool has_before = before != plan.committed.end();
    out.add({partition.topic, std::to_string(partition.partition.value()),
             has_before ? std::to_string(before->second.offset.value()) : "-", std::to_string(target.offset.value())});
    offsets.push_back({{"topic", partition.topic},
                       {"partition", partition.partition.value()},
                       {"committed", has_before ? json(before->second.offset.value()) : json(nullptr)},
                       {"to", target.offset.value()}});
  }
  if (in.output == output_form::json) {
    return print_json({{"offsets", offsets}, {"deleted_topics", plan.deleted_topics}, {"done", is_done}});
  }
  if (!plan.targets.empty()) fmt::print("{}", out.to_text());
  for (const std::string& topic : plan.deleted_topics)
    fmt::print("{} {}\n", is_done ? "deleted" : "would delete", topic);
  if (!is_done) io::tell("nothing was changed yet: add --execute to do it\n");
}

}  // namespace

int streams_reset(const context& in, const streams_reset_arguments& told) {
  auto options = in.client_options();
  if (!options) return report(options.error());
  auto admin = client::admin::make(*std::move(options));
  if (!admin) return report(admin.error());
  const result<reset_plan> plan = plan_reset(*admin, told);
  if (!plan) return report(in, plan.error());
  if (told.execute && plan->members > 0 && !told.force) {
    return report({errc::non_empty_group,
                   fmt::format("'{}' has {}: stop all instances first. One that was killed stays a member until its "
                               "session ends, or until --force removes it",
                               told.application, counted(plan->members, "member", "members"))});
  }
  if (told.execute) {
    if (const result<void> done = carry_out_reset(*admin, told.application, *plan); !done) {
      return report(in, done.error(), told.application);
    }
    for (const std::string& topic : plan->deleted_topics) print_warnings({deleted_topic_warning(topic)});
  }
  print_reset(in, *plan, told.execute);
  return exit_ok;
}

}  // namespace moldau::cli
