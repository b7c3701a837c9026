#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>

#include "core/base/topic_name.hpp"
#include "core/config/mirror_marker.hpp"
#include "core/config/topic_config.hpp"
#include "core/wire/arena.hpp"
#include "core/wire/metadata/clear_elr_record.hpp"
#include "core/wire/metadata/config_record.hpp"
#include "core/wire/metadata/remove_topic_record.hpp"
#include "core/wire/metadata/topic_record.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/partition_records.hpp"
#include "server/metadata/placement.hpp"
#include "server/metadata/reassignment.hpp"
#include "server/metadata/records.hpp"
#include "server/metadata/replica_count.hpp"
#include "server/metadata/topic_checks.hpp"

namespace moldau::metadata {

namespace {

/// Kafka's bound for what one request may write (`QuorumController.MAX_RECORDS_PER_USER_OP`).
constexpr std::size_t max_records_per_request = 10'000;
/// KAFKA-17870: a request for more, over all of its topics, is refused as a whole before anything is placed.
constexpr std::int64_t max_partitions_per_request = 10'000;
constexpr std::string_view too_many_partitions = "Excessively large number of partitions per request.";
constexpr std::string_view no_such_topic = "This server does not host this topic-partition.";
constexpr std::string_view unknown_id = "This server does not host this topic ID.";

/// Metrics write '.' as '_', so two names that differ only there collide. Returns the existing topic that each such
/// name of the request collides with. One pass over the existing topics serves the whole request.
std::map<std::string_view, std::string> find_name_collisions(const image& in,
                                                             const wire::protocol::create_topics_request& request) {
  std::map<std::string, std::vector<std::string_view>> asked;
  std::string unified;
  const auto unify = [&unified](std::string_view name) -> const std::string& {
    unified = name;
    std::ranges::replace(unified, '.', '_');
    return unified;
  };
  for (const auto& one : request.topics) {
    // `plan_topic` has other errors for these.
    if (one.name == base::metadata_topic || base::topic_name_mistake(one.name) ||
        in.find_topic(std::string(one.name)) != nullptr)
      continue;
    if (one.name.find_first_of("._") != std::string_view::npos) asked[unify(one.name)].push_back(one.name);
  }
  std::map<std::string_view, std::string> out;
  if (asked.empty()) return out;
  in.topic_ids.for_each([&](const std::string& other, const topic_id&) {
    const auto found = asked.find(unify(other));
    if (found == asked.end()) return;
    for (const std::string_view name : found->second) out.try_emplace(name, other);
  });
  return out;
}

partition partition_of(partition_id id, const std::vector<broker_id>& replicas, const image& in) {
  partition out{.id = id, .replicas = replicas};
  for (const broker_id replica : replicas) {
    const broker_registration* broker = in.find_broker(replica);
    out.directories.push_back(directory_for_new_replica(*broker));
    if (broker->active()) out.isr.push_back(replica);
  }
  if (!out.isr.empty()) out.leader = out.isr[0];
  return out;
}

/// Whether the operator has chosen the cluster's `min.insync.replicas`. A stored 1 doesn't prove that, because a new
/// cluster stores its default (KIP-966).
bool is_min_in_sync_chosen(config::broker_config config, const image& cluster) {
  if (config.is_set("min.insync.replicas")) return true;
  static_cast<void>(config.apply_dynamic(cluster.config_of(config_resource_type::broker, ""), {}));
  return config.int32("min.insync.replicas") != 1 || !config.boolean(auto_min_in_sync_property);
}

/// How many partitions a request asks for, counting those of names that stand there twice too.
std::int64_t asked_partitions(const wire::protocol::create_topics_request& request, std::int32_t default_count) {
  std::int64_t out = 0;
  for (const auto& topic : request.topics) {
    if (!topic.assignments.empty()) {
      out += static_cast<std::int64_t>(topic.assignments.size());
    } else if (topic.num_partitions == -1) {
      out += default_count;
    } else if (topic.num_partitions > 0) {
      out += topic.num_partitions;
    }
  }
  return out;
}

std::optional<std::string_view> message_of(const error& e, wire::arena& arena) {
  return e.message.empty() ? std::nullopt : std::optional(arena.store(std::string_view(e.message)));
}

/// A broker that can't open a log's files stops.
result<void> check_open_files(std::size_t partitions, std::size_t& left) {
  if (partitions > left) {
    return fail(errc::policy_violation,
                fmt::format("The broker can't open files for {} more partitions, but for {}: raise its limit of open "
                            "files (ulimit -n).",
                            partitions, left));
  }
  left -= partitions;
  return {};
}

/// The cluster's own topics are created and changed whatever the client's quota says.
result<void> charge_mutation(const mutation_charge& charge, const config::broker_config& config, std::string_view topic,
                             std::size_t partitions) {
  return charge && !config::is_cluster_topic(config, topic) ? charge(partitions) : result<void>();
}

/// Answers a request that makes topics or widens them: each name once, with what `plan` makes of it, unless it stands
/// there twice or all records together would be too many. `plan` is told how many more there may be, so that it makes
/// none of what is too much. `accept` completes the answer.
void answer_each(const auto& asked_topics, auto& answers, std::vector<shared_bytes>& records, wire::arena& arena,
                 auto records_of, auto plan, auto accept) {
  std::map<std::string_view, std::size_t> times;
  for (const auto& asked : asked_topics) ++times[asked.name];
  std::set<std::string_view> answered;
  for (const auto& asked : asked_topics) {
    if (!answered.insert(asked.name).second) continue;
    auto& out = answers.emplace_back();
    out.name = arena.store(asked.name);
    out.error_message.reset();
    const std::size_t room = max_records_per_request - records.size();
    using planned_type = decltype(plan(asked, room));
    planned_type planned =
        times[asked.name] > 1 ? planned_type(fail(errc::invalid_request, "Duplicate topic name.")) : plan(asked, room);
    if (planned && std::invoke(records_of, *planned).size() > room) {
      planned = fail(errc::policy_violation, std::string(too_many_partitions));
    }
    if (!planned) {
      out.error_code = planned.error().code;
      out.error_message = message_of(planned.error(), arena);
      continue;
    }
    accept(*planned, out);
    const std::vector<shared_bytes>& added = std::invoke(records_of, *planned);
    records.insert(records.end(), added.begin(), added.end());
  }
}

}  // namespace

/// A topic that is to be, with all that makes it.
struct controller::new_topic {
  topic_id id;
  std::vector<partition> partitions;
  config_map configs;
  record_list records;
};

std::size_t controller::partitions_left() const {
  if (!options_.partitions_left) return SIZE_MAX;
  std::size_t there = 0;
  latest_.topics.for_each([&](const topic_id&, const auto& topic) { there += topic->partitions.size(); });
  return options_.partitions_left(there);
}

result<void> controller::check_manual_assignment(const std::vector<broker_id>& replicas,
                                                 std::optional<std::size_t> replication_factor) const {
  const auto bad = [](std::string message) { return fail(errc::invalid_replica_assignment, std::move(message)); };
  if (replicas.empty()) return bad("The manual partition assignment includes an empty replica list.");
  auto sorted = replicas;
  std::ranges::sort(sorted);
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    if (latest_.find_broker(sorted[i]) == nullptr) {
      return bad(fmt::format("The manual partition assignment includes broker {}, but no such broker is registered.",
                             sorted[i].value()));
    }
    if (i > 0 && sorted[i] == sorted[i - 1]) {
      return bad(
          fmt::format("The manual partition assignment includes the broker {} more than once.", sorted[i].value()));
    }
  }
  if (replication_factor && sorted.size() != *replication_factor) {
    return bad(
        fmt::format("The manual partition assignment includes a partition with {} replica(s), but this is not "
                    "consistent with previous partitions, which have {} replica(s).",
                    sorted.size(), *replication_factor));
  }
  return {};
}

result<partition> controller::plan_partition(partition_id id, const std::vector<broker_id>& replicas) const {
  partition out = partition_of(id, replicas, latest_);
  if (out.isr.empty()) {
    return fail(errc::invalid_replica_assignment,
                fmt::format("All brokers specified in the manual partition assignment for partition {} are fenced or "
                            "in controlled shutdown.",
                            id.value()));
  }
  return out;
}

result<std::int32_t> controller::default_replicas(std::int64_t now_ms) const {
  const config::broker_config& config = *options_.config;
  if (config.is_set("default.replication.factor")) return config.int32("default.replication.factor");
  return fit_replicas(latest_, config, now_ms < late_brokers_until_ms_ ? expected_brokers(config) : std::int16_t{0});
}

result<std::vector<partition>> controller::plan_partitions(
    const wire::protocol::create_topics_request::creatable_topic& asked, std::size_t room, std::int64_t now_ms) {
  std::map<partition_id, partition> planned;
  std::vector<partition> out;
  if (!asked.assignments.empty()) {
    if (asked.replication_factor != -1) {
      return fail(errc::invalid_request,
                  "A manual partition assignment was specified, but replication factor was not set to -1.");
    }
    if (asked.num_partitions != -1) {
      return fail(errc::invalid_request,
                  "A manual partition assignment was specified, but numPartitions was not set to -1.");
    }
    std::optional<std::size_t> replication_factor;
    for (const auto& a : asked.assignments) {
      if (planned.contains(a.partition_index)) {
        return fail(
            errc::invalid_replica_assignment,
            fmt::format("Found multiple manual partition assignments for partition {}", a.partition_index.value()));
      }
      MOLDAU_TRY(check_manual_assignment(a.broker_ids, replication_factor));
      replication_factor = a.broker_ids.size();
      MOLDAU_TRY_ASSIGN(partition p, plan_partition(a.partition_index, a.broker_ids));
      planned.emplace(a.partition_index, std::move(p));
    }
    for (auto& [id, p] : planned) {
      if (id.value() != static_cast<std::int32_t>(out.size())) {
        return fail(errc::invalid_replica_assignment, "partitions should be a consecutive 0-based integer sequence");
      }
      out.push_back(std::move(p));
    }
    return out;
  }
  if (asked.replication_factor < -1 || asked.replication_factor == 0) {
    return fail(errc::invalid_replication_factor,
                "Replication factor must be larger than 0, or -1 to use the default value.");
  }
  if (asked.num_partitions < -1 || asked.num_partitions == 0) {
    return fail(errc::invalid_partitions, "Number of partitions was set to an invalid non-positive value.");
  }
  const std::int32_t count =
      asked.num_partitions == -1 ? options_.config->int32("num.partitions") : asked.num_partitions;
  if (static_cast<std::size_t>(count) > room) {
    return fail(errc::policy_violation, std::string(too_many_partitions));
  }
  std::int32_t replication_factor = asked.replication_factor;
  if (replication_factor == -1) {
    MOLDAU_TRY_ASSIGN(replication_factor, default_replicas(now_ms));
  }
  replica_placer placer(latest_, options_.random);
  for (std::int32_t i = 0; i < count; ++i) {
    auto replicas = placer.place(replication_factor);
    if (!replicas) {
      return fail(errc::invalid_replication_factor, fmt::format("Unable to replicate the partition {} time(s): {}",
                                                                replication_factor, replicas.error().message));
    }
    out.push_back(partition_of(partition_id(i), *replicas, latest_));
    if (out.back().isr.empty()) {
      return fail(errc::invalid_replication_factor,
                  fmt::format("Unable to replicate the partition {} time(s): All brokers are currently fenced or in "
                              "controlled shutdown.",
                              replication_factor));
    }
  }
  return out;
}

result<controller::new_topic> controller::plan_topic(
    const wire::protocol::create_topics_request::creatable_topic& asked, std::size_t room, std::int64_t now_ms) {
  const std::string name(asked.name);
  if (name == base::metadata_topic) {
    return fail(errc::invalid_request, fmt::format("Creation of internal topic {} is prohibited.", name));
  }
  if (const auto mistake = base::topic_name_mistake(name)) return fail(errc::invalid_topic_exception, *mistake);
  if (latest_.find_topic(name) != nullptr) {
    return fail(errc::topic_already_exists, fmt::format("Topic '{}' already exists.", name));
  }
  new_topic out;
  std::string nulls;
  for (const auto& c : asked.configs) {
    if (c.value) {
      out.configs.insert_or_assign(std::string(c.name), std::string(*c.value));
    } else {
      nulls += (nulls.empty() ? "" : ",") + std::string(c.name);
    }
  }
  if (!nulls.empty()) {
    return fail(errc::invalid_config, fmt::format("Null value not supported for topic configs: {}", nulls));
  }
  MOLDAU_TRY(config::validate_topic_config(*options_.config, out.configs));
  if (const auto marker = out.configs.find(config::mirror_property); marker != out.configs.end()) {
    MOLDAU_TRY(config::check_mirror_change(std::nullopt, marker->second));
  }
  MOLDAU_TRY(check_schema_validation_change(options_, latest_, name, {}, out.configs));
  if (out.configs.contains("remote.storage.enable")) MOLDAU_TRY(change_tiering(name, {}, out.configs, out.records));
  MOLDAU_TRY_ASSIGN(out.partitions, plan_partitions(asked, room, now_ms));
  // Stored with the topic, so that Apache Kafka's nodes apply it too.
  if (const std::int32_t minimum = fit_min_in_sync(std::ssize(out.partitions.front().replicas));
      minimum > 1 && !is_min_in_sync_chosen(*options_.config, latest_)) {
    out.configs.try_emplace("min.insync.replicas", std::to_string(minimum));
  }
  out.id = random_uuid();

  wire::metadata::topic_record topic_record;
  topic_record.name = name;
  topic_record.topic_id = out.id;
  out.records.push_back(encode_record(topic_record, 0));
  for (const auto& [key, value] : out.configs) {
    wire::metadata::config_record r;
    r.resource_type = static_cast<std::int8_t>(config_resource_type::topic);
    r.resource_name = name;
    r.name = key;
    r.value = value;
    out.records.push_back(encode_record(r, 0));
  }
  if (out.configs.contains("min.insync.replicas") && elr_enabled()) {
    // Has nothing to clear, but Kafka writes it with every change of the minimum.
    wire::metadata::clear_elr_record clear;
    clear.topic_name = name;
    out.records.push_back(encode_record(clear, 0));
  }
  for (const partition& p : out.partitions) {
    out.records.push_back(partition_to_record(out.id, p, metadata_version()));
  }
  return out;
}

outcome<wire::protocol::create_topics_response> controller::create_topics(
    const wire::protocol::create_topics_request& request, std::int64_t now_ms, wire::arena& arena,
    const mutation_charge& charge) {
  wire::protocol::create_topics_response response;
  record_list records;
  // The topic inherits what is set for brokers at run time, too.
  config::broker_config inherited = *options_.config;
  static_cast<void>(
      inherited.apply_dynamic(latest_.config_of(config_resource_type::broker, ""),
                              latest_.config_of(config_resource_type::broker, std::to_string(options_.node.value()))));
  const auto accept = [&](const new_topic& planned, auto& out) {
    out.topic_id = planned.id;
    out.num_partitions = static_cast<std::int32_t>(planned.partitions.size());
    out.replication_factor = static_cast<std::int16_t>(planned.partitions[0].replicas.size());
    for (const auto& described : config::describe_topic(inherited, planned.configs)) {
      auto& c = out.configs->emplace_back();
      c.name = arena.store(described.name);
      c.value.reset();
      if (described.value && !described.sensitive) c.value = arena.store(*described.value);
      c.read_only = described.read_only;
      c.config_source = static_cast<std::int8_t>(described.source);
      c.is_sensitive = described.sensitive;
    }
  };
  std::size_t left = partitions_left();
  const config::topic_rules rules = topic_rules_in_effect(options_, latest_);
  // Topics that ask for no partitions at all are looked at as well.
  const bool too_many = std::max(asked_partitions(request, options_.config->int32("num.partitions")),
                                 static_cast<std::int64_t>(request.topics.size())) > max_partitions_per_request;
  std::map<std::string_view, std::string> collisions;
  if (!too_many) collisions = find_name_collisions(latest_, request);
  answer_each(
      request.topics, response.topics, records, arena, &new_topic::records,
      [&](const auto& asked, std::size_t room) -> result<new_topic> {
        if (too_many) return fail(errc::policy_violation, std::string(too_many_partitions));
        if (const auto other = collisions.find(asked.name); other != collisions.end()) {
          return fail(errc::invalid_topic_exception,
                      fmt::format("Topic '{}' collides with existing topic: {}", asked.name, other->second));
        }
        MOLDAU_TRY_ASSIGN(new_topic planned, plan_topic(asked, room, now_ms));
        MOLDAU_TRY(rules.check_new_topic(asked.name, std::ssize(planned.partitions),
                                         std::ssize(planned.partitions[0].replicas), planned.configs));
        MOLDAU_TRY(check_open_files(planned.partitions.size(), left));
        if (!request.validate_only) {
          MOLDAU_TRY(charge_mutation(charge, *options_.config, asked.name, planned.partitions.size()));
        }
        return planned;
      },
      accept);
  if (request.validate_only) records.clear();
  return finish(std::move(response), std::move(records), now_ms);
}

outcome<wire::protocol::delete_topics_response> controller::delete_topics(
    const wire::protocol::delete_topics_request& request, std::int64_t now_ms, wire::arena& arena,
    const mutation_charge& charge) {
  wire::protocol::delete_topics_response response;
  record_list records;
  const bool enabled = options_.config->boolean("delete.topic.enable");
  std::map<std::string, int> names;
  std::map<topic_id, int> ids;
  for (const auto name : request.topic_names) ++names[std::string(name)];
  for (const auto& t : request.topics) {
    if (t.name && !t.topic_id.is_zero()) {
      // They may be two topics: the name's may have come again since the id was looked up.
      auto& out = response.responses.emplace_back();
      out.name = arena.store(*t.name);
      out.topic_id = t.topic_id;
      out.error_code = errc::invalid_request;
      out.error_message = "You may not specify both topic name and topic id.";
    } else {
      t.name ? ++names[std::string(*t.name)] : ++ids[t.topic_id];
    }
  }

  const auto answer = [&](const topic* found, std::optional<std::string_view> name, topic_id id, bool duplicate) {
    auto& out = response.responses.emplace_back();
    out.name.reset();
    if (name) out.name = arena.store(*name);
    out.topic_id = id;
    out.error_message.reset();
    const auto refuse = [&](errc code, std::string_view why) {
      out.error_code = code;
      out.error_message = arena.store(why);
    };
    if (duplicate) {
      refuse(errc::invalid_request, name ? "Duplicate topic name in request" : "Duplicate ID in request");
    } else if (found == nullptr) {
      name ? refuse(errc::unknown_topic_or_partition, no_such_topic) : refuse(errc::unknown_topic_id, unknown_id);
    } else if (!enabled) {
      refuse(errc::topic_deletion_disabled, "Topic deletion is disabled.");
    } else if (const auto charged = charge_mutation(charge, *options_.config, found->name, found->partitions.size());
               !charged) {
      refuse(charged.error().code, charged.error().message);
    } else {
      out.name = arena.store(found->name);
      out.topic_id = found->id;
      wire::metadata::remove_topic_record r;
      r.topic_id = found->id;
      records.push_back(encode_record(r, 0));
    }
  };
  std::set<topic_id> named;
  for (const auto& [name, times] : names) {
    const topic* found = latest_.find_topic(name);
    if (found != nullptr) named.insert(found->id);
    answer(found, name, found == nullptr ? topic_id{} : found->id, times > 1);
  }
  for (const auto& [id, times] : ids) {
    // Asked for by name and by id: once is enough.
    answer(latest_.find_topic(id), std::nullopt, id, times > 1 || named.contains(id));
  }
  return finish(std::move(response), std::move(records), now_ms);
}

result<controller::record_list> controller::plan_more_partitions(
    const wire::protocol::create_partitions_request::create_partitions_topic& asked, std::size_t room) {
  const topic* found = latest_.find_topic(asked.name);
  if (found == nullptr || found->partitions.empty()) {
    return fail(errc::unknown_topic_or_partition, std::string(no_such_topic));
  }
  const auto present = static_cast<std::int32_t>(found->partitions.size());
  if (asked.count == present) {
    return fail(errc::invalid_partitions, fmt::format("Topic already has {} partition(s).", present));
  }
  if (asked.count < present) {
    return fail(errc::invalid_partitions,
                fmt::format("The topic {} currently has {} partition(s); {} would not be an increase.", asked.name,
                            present, asked.count));
  }
  const std::int32_t additional = asked.count - present;
  if (asked.assignments && asked.assignments->size() != static_cast<std::size_t>(additional)) {
    return fail(errc::invalid_replica_assignment,
                fmt::format("Attempted to add {} additional partition(s), but only {} assignment(s) were specified.",
                            additional, asked.assignments->size()));
  }
  if (static_cast<std::size_t>(additional) > room) {
    return fail(errc::policy_violation, std::string(too_many_partitions));
  }
  const std::size_t replication_factor = replica_set::of(*found->partitions[0]).target().size();
  replica_placer placer(latest_, options_.random);
  record_list out;
  for (std::int32_t i = 0; i < additional; ++i) {
    const partition_id id(present + i);
    partition p;
    if (asked.assignments) {
      const auto& replicas = (*asked.assignments)[static_cast<std::size_t>(i)].broker_ids;
      MOLDAU_TRY(check_manual_assignment(replicas, replication_factor));
      MOLDAU_TRY_ASSIGN(p, plan_partition(id, replicas));
    } else {
      MOLDAU_TRY_ASSIGN(const auto replicas, placer.place(static_cast<std::int32_t>(replication_factor)));
      p = partition_of(id, replicas, latest_);
      if (p.isr.empty()) {
        return fail(errc::invalid_replication_factor,
                    fmt::format("Unable to replicate the partition {} time(s): All brokers are currently fenced or in "
                                "controlled shutdown.",
                                replication_factor));
      }
    }
    out.push_back(partition_to_record(found->id, p, metadata_version()));
  }
  return out;
}

outcome<wire::protocol::create_partitions_response> controller::create_partitions(
    const wire::protocol::create_partitions_request& request, std::int64_t now_ms, wire::arena& arena,
    const mutation_charge& charge) {
  wire::protocol::create_partitions_response response;
  record_list records;
  std::size_t left = partitions_left();
  const config::topic_rules rules = topic_rules_in_effect(options_, latest_);
  answer_each(
      request.topics, response.results, records, arena, std::identity(),
      [&](const auto& asked, std::size_t room) -> result<record_list> {
        MOLDAU_TRY_ASSIGN(record_list planned, plan_more_partitions(asked, room));
        MOLDAU_TRY(rules.check_growth(asked.name, asked.count));
        MOLDAU_TRY(check_open_files(planned.size(), left));
        if (!request.validate_only) MOLDAU_TRY(charge_mutation(charge, *options_.config, asked.name, planned.size()));
        return planned;
      },
      [](const record_list&, auto&) {});
  if (request.validate_only) records.clear();
  return finish(std::move(response), std::move(records), now_ms);
}

}  // namespace moldau::metadata
