#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "connect/await.hpp"
#include "connect/rest/answers.hpp"
#include "connect/rest/api.hpp"
#include "connect/sink_inspector.hpp"
#include "connect/tasks/topic_ids.hpp"
#include "core/values/json.hpp"

namespace moldau::connect {
namespace {

constexpr std::string_view nothing_given = "Partitions / offsets need to be provided for an alter offsets request";

std::string sink_group(const std::string& name, const properties& config) {
  const auto own = config.find("consumer.override.group.id");
  return own != config.end() ? own->second : "connect-" + name;
}

result<topic_partition> read_partition(const json& from) {
  const auto number = from.is_object() ? from.value("kafka_partition", json()) : json();
  const auto partition = detail::parse<std::int32_t>(number.is_string() ? number.get<std::string>() : number.dump());
  if (!from.is_object() || !from.value("kafka_topic", json()).is_string() || !partition || *partition < 0) {
    return fail(
        errc::invalid_argument,
        "The partition for a sink connector offset must have text 'kafka_topic' and a number 'kafka_partition'");
  }
  return topic_partition{from["kafka_topic"].get<std::string>(), partition_id(*partition)};
}

/// Whether the sink's consumer returns to a partition's start if its offset is beyond the end.
bool resets_to_start(const properties& worker, const properties& connector) {
  const auto own = connector.find("consumer.override.auto.offset.reset");
  if (own != connector.end()) return own->second == "earliest";
  const auto shared = worker.find("consumer.auto.offset.reset");
  return shared == worker.end() || shared->second == "earliest";
}

/// An end that the worker may not read isn't checked.
rt::task<result<void>> check_ends(const rest_api::options& in,
                                  const std::map<topic_partition, client::committed_offset>& wanted) {
  std::map<topic_partition, client::offset_spec> asked;
  for (const auto& [partition, next] : wanted) asked[partition] = client::offset_spec::latest();
  MOLDAU_CO_TRY_ASSIGN(const auto ends, co_await on_home(in.home, in.admin.list_offsets(std::move(asked))));
  for (const auto& [partition, end] : ends) {
    if (!end || wanted.at(partition).offset <= end->offset) continue;
    co_return fail(
        errc::invalid_argument,
        fmt::format(
            "Partition {} of '{}' ends at offset {}. With a higher offset, the sink would read it again from its start",
            partition.partition.value(), partition.topic, end->offset.value()));
  }
  co_return result<void>();
}

/// The brokers refuse the offset of a missing partition too, but only after the sink's target has been changed.
rt::task<result<void>> check_partitions(const rest_api::options& in,
                                        const std::map<topic_partition, client::committed_offset>& wanted) {
  std::vector<std::string> topics;
  for (const auto& [partition, next] : wanted) {
    if (topics.empty() || topics.back() != partition.topic) topics.push_back(partition.topic);
  }
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await on_home(in.home, in.admin.describe_topics(topics)));
  for (const auto& [partition, next] : wanted) {
    const auto& about = described.at(partition.topic);
    if (about ? partition.partition.value() >= std::ssize(about->partitions)
              : about.error().code == errc::unknown_topic_or_partition) {
      co_return fail(errc::unknown_topic_or_partition,
                     fmt::format("partition {} of '{}': there is no such topic or partition",
                                 partition.partition.value(), partition.topic));
    }
  }
  co_return result<void>();
}

json sink_offset_json(const topic_partition& partition, std::int64_t next) {
  return {{"partition", {{"kafka_topic", partition.topic}, {"kafka_partition", partition.partition.value()}}},
          {"offset", {{"kafka_offset", next}}}};
}

/// The partitions that a sink has read since its last reset.
std::set<topic_partition> partitions_read_by(const rest_api::options& in, const std::string& name) {
  std::set<topic_partition> out;
  for (const auto& [key, id] : in.topic_ids.table().all_of(topic_ids_owner(name))) {
    out.insert({std::string(key["kafka_topic"].text()),
                partition_id(static_cast<std::int32_t>(key["kafka_partition"].integer()))});
  }
  return out;
}

/// The positions that a sink keeps in its target. `config` is resolved.
rt::task<result<std::map<topic_partition, std::int64_t>>> read_target_positions(const rest_api::options& in,
                                                                                const std::string& name,
                                                                                const properties& config) {
  const settings with({}, config);
  MOLDAU_CO_TRY_ASSIGN(const plugin* const type, in.known.find_connector(with.text("connector.class")));
  if (!sink_inspector::supports(*type, config)) co_return std::map<topic_partition, std::int64_t>();
  std::set<topic_partition> partitions = partitions_read_by(in, name);
  if (const std::vector<std::string> topics = with.list("topics"); !topics.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto described, co_await on_home(in.home, in.admin.describe_topics(topics)));
    for (const auto& [topic, about] : described) {
      for (std::int32_t i = 0; about && i < std::ssize(about->partitions); ++i)
        partitions.insert({topic, partition_id(i)});
    }
  }
  co_return co_await in.home.offload(
      [&] { return sink_inspector({.partitions = partitions}).read_positions(*type, config); });
}

}  // namespace

rest_api::answer rest_api::show_offsets(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  MOLDAU_CO_TRY_ASSIGN(const configured_connector* const found, find(name));
  const properties config = found->config;
  json out = json::array();
  if (type_of(config) == "sink") {
    MOLDAU_CO_TRY_ASSIGN(const auto committed,
                         co_await on_home(in_.home, in_.admin.group_offsets(sink_group(name, config))));
    for (const auto& [partition, offset] : committed) out.push_back(sink_offset_json(partition, offset.offset.value()));
    if (asked.query_value("target") == "true") {
      MOLDAU_CO_TRY_ASSIGN(const resolved_config resolved,
                           co_await in_.home.offload([&] { return resolved_config::of(config, in_.resolve); }));
      const auto positions = co_await read_target_positions(in_, name, resolved.values());
      if (!positions) co_return fatal(resolved.hide_in(positions.error().message));
      json kept = json::array();
      for (const auto& [partition, next] : *positions) kept.push_back(sink_offset_json(partition, next));
      co_return json_response(200, {{"offsets", std::move(out)}, {"target_offsets", std::move(kept)}});
    }
  } else {
    // Stored offsets stay visible when a reference can't be resolved.
    const auto resolved = co_await in_.home.offload([&] { return resolved_config::of(config, in_.resolve); });
    const properties& values = resolved ? resolved->values() : config;
    MOLDAU_CO_TRY_ASSIGN(const source_offsets stored, co_await in_.offsets.open(name, values));
    for (const auto& [partition, offset] : stored.all()) {
      out.push_back(
          {{"partition", json::parse(values::to_json(partition))}, {"offset", json::parse(values::to_json(offset))}});
    }
  }
  co_return json_response(200, {{"offsets", std::move(out)}});
}

rest_api::answer rest_api::alter_offsets(const http::request& asked) {
  const std::string name(asked.parameter("connector"));
  MOLDAU_CO_TRY_ASSIGN(const json given, read_object(asked.body));
  if (!given.contains("offsets") || !given["offsets"].is_array() || given["offsets"].empty()) {
    co_return fail(errc::invalid_argument, std::string(nothing_given));
  }
  std::string warning;
  MOLDAU_CO_TRY(
      co_await change_offsets(name, given["offsets"], asked.query_value("strict") == "true" ? nullptr : &warning));
  co_return json_response(200,
                          {{"message", "The offsets for this connector have been altered successfully" + warning}});
}

rest_api::answer rest_api::reset_offsets(const http::request& asked) {
  MOLDAU_CO_TRY(co_await change_offsets(std::string(asked.parameter("connector")), std::nullopt, nullptr));
  co_return json_response(200, {{"message", "The offsets for this connector have been reset successfully"}});
}

rt::task<result<void>> rest_api::change_offsets(std::string name, std::optional<json> wanted, std::string* warning) {
  MOLDAU_CO_TRY_ASSIGN(const configured_connector* const found, find(name));
  if (found->target != target_state::stopped || !found->tasks.empty()) {
    co_return fail(
        errc::invalid_argument,
        fmt::format("Connectors must be in the STOPPED state before their offsets can be modified. This can be "
                    "done for the specified connector by issuing a 'PUT' request to the '/connectors/{}/stop' "
                    "endpoint",
                    name));
  }
  const properties raw = found->config;
  MOLDAU_CO_TRY_ASSIGN(const resolved_config resolved,
                       co_await in_.home.offload([&] { return resolved_config::of(raw, in_.resolve); }));
  const properties& config = resolved.values();
  MOLDAU_CO_TRY_ASSIGN(const plugin* const type,
                       in_.known.find_connector(settings({}, config).text("connector.class")));
  if (type->class_name == "moldau.connect.MaterializedView") {
    co_return fail(errc::invalid_argument,
                   "A view keeps its offsets with its state. To read its inputs again, raise its view.revision.");
  }
  if (type->kind == abi::plugin_kind::sink) {
    const auto changed = co_await change_sink_offsets(name, *type, config, wanted, warning);
    if (!changed) co_return fail(changed.error().code, resolved.hide_in(changed.error().message));
    co_return result<void>();
  }

  // A task that hasn't stopped could commit its offsets over the new ones.
  if (in_.fence_tasks) MOLDAU_CO_TRY(co_await in_.fence_tasks(name));
  MOLDAU_CO_TRY_ASSIGN(const source_offsets stored, co_await in_.offsets.open(name, config));
  std::vector<source_offset> offsets;
  if (wanted) {
    for (const json& one : *wanted) {
      const json partition = one.is_object() ? one.value("partition", json()) : json();
      if (!partition.is_object()) co_return fail(errc::invalid_argument, std::string(nothing_given));
      MOLDAU_CO_TRY_ASSIGN(value which, values::parse_json(partition.dump()));
      MOLDAU_CO_TRY_ASSIGN(value offset, values::parse_json(one.value("offset", json()).dump()));
      offsets.emplace_back(std::move(which), std::move(offset));
    }
  } else {
    for (auto& [partition, offset] : stored.all()) offsets.emplace_back(std::move(partition), value());
  }
  const auto agreed = co_await in_.home.offload([&]() -> result<void> {
    const auto connector = type->make_connector();
    if (!connector) return fatal("the plug-in couldn't make a connector");
    return connector->alter_offsets(config, std::span<const source_offset>(offsets));
  });
  if (!agreed) co_return fail(agreed.error().code, resolved.hide_in(agreed.error().message));
  co_return co_await stored.write(std::move(offsets));
}

rt::task<result<void>> rest_api::change_sink_offsets(const std::string& name, const plugin& type,
                                                     const properties& config, const std::optional<json>& wanted,
                                                     std::string* warning) {
  const std::string group = sink_group(name, config);
  std::map<topic_partition, client::committed_offset> set;
  std::vector<topic_partition> forgotten;
  std::vector<topic_offset> told;
  const std::string ids_owner = topic_ids_owner(name);
  MOLDAU_CO_TRY(co_await in_.topic_ids.catch_up());
  if (wanted) {
    for (const json& one : *wanted) {
      MOLDAU_CO_TRY_ASSIGN(topic_partition partition,
                           read_partition(one.is_object() ? one.value("partition", json()) : json()));
      const json offset = one.value("offset", json());
      std::int64_t to = -1;
      if (!offset.is_null()) {
        const json number = offset.is_object() ? offset.value("kafka_offset", json()) : json();
        to = detail::parse<std::int64_t>(number.is_string() ? number.get<std::string>() : number.dump()).value_or(-1);
        if (to < 0) {
          co_return fail(errc::invalid_argument,
                         "The offset for a sink connector should either be null or have a number 'kafka_offset'");
        }
      }
      told.push_back({partition.topic, partition.partition.value(), to});
      if (to < 0) {
        forgotten.push_back(std::move(partition));
      } else {
        set.emplace(std::move(partition), client::committed_offset{.offset = moldau::offset(to)});
      }
    }
  } else {
    MOLDAU_CO_TRY_ASSIGN(const auto committed, co_await on_home(in_.home, in_.admin.group_offsets(group)));
    for (const auto& [partition, offset] : committed) {
      told.push_back({partition.topic, partition.partition.value(), -1});
      forgotten.push_back(partition);
    }
    // The sink may hold offsets that the group has lost: they have expired, or their topic was deleted.
    std::set<topic_partition> known = partitions_read_by(in_, name);
    // So may the target of a connector that has only run on other workers.
    if (const auto positions = co_await read_target_positions(in_, name, config)) {
      for (const auto& [partition, next] : *positions) known.insert(partition);
    }
    for (const topic_partition& partition : known) {
      if (!committed.contains(partition)) told.push_back({partition.topic, partition.partition.value(), -1});
    }
  }
  if (!set.empty()) MOLDAU_CO_TRY(co_await check_partitions(in_, set));
  if (!set.empty() && resets_to_start(in_.config.all(), config)) {
    // Kafka Connect accepts such an offset, and the topic may reach it before the sink resumes.
    const auto checked = co_await check_ends(in_, set);
    if (!checked && warning == nullptr) co_return checked;
    if (!checked) *warning = ". Warning: " + checked.error().message;
  }
  MOLDAU_CO_TRY(co_await in_.home.offload([&]() -> result<void> {
    const auto connector = type.make_connector();
    if (!connector) return fatal("the plug-in couldn't make a connector");
    return connector->alter_offsets(config, std::span<const topic_offset>(told));
  }));
  // These offsets are meant for the topics as they are now.
  std::vector<source_offset> ids;
  for (const topic_offset& one : told)
    ids.emplace_back(topic_id_key({one.topic, partition_id(one.partition)}), value());
  std::erase_if(ids,
                [&](const source_offset& one) { return in_.topic_ids.table().find(ids_owner, one.first).is_null(); });
  if (!ids.empty()) MOLDAU_CO_TRY(co_await in_.topic_ids.write(in_.topic_ids.table().to_write(ids_owner, ids)));
  const auto first_error = [](const auto& outcomes) -> result<void> {
    for (const auto& [partition, outcome] : outcomes) {
      if (!outcome) return std::unexpected(outcome.error());
    }
    return {};
  };
  if (!set.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto done,
                         co_await on_home(in_.home, in_.admin.alter_group_offsets(group, std::move(set))));
    MOLDAU_CO_TRY(first_error(done));
  }
  if (!forgotten.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto done,
                         co_await on_home(in_.home, in_.admin.delete_group_offsets(group, std::move(forgotten))));
    MOLDAU_CO_TRY(first_error(done));
  }
  co_return result<void>();
}

}  // namespace moldau::connect
