// The audit events of changes to topics and their partitions.

#include <string>
#include <vector>

#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/alter_replica_log_dirs_request.hpp"
#include "core/wire/protocol/alter_replica_log_dirs_response.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/delete_records_request.hpp"
#include "core/wire/protocol/delete_records_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "server/broker/auditing/changes.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {
namespace {

using security::audit::json_line;
using partition_change_results = change_results<std::pair<std::string_view, partition_id>>;

template <typename Topic>
change_results<std::string_view> topic_change_results(const std::vector<Topic>& topics) {
  change_results<std::string_view> out;
  for (const Topic& one : topics) out.add(one.name, one.error_code);
  return out;
}

template <typename Topic>
partition_change_results results_by_partition(const std::vector<Topic>& topics, std::string_view Topic::* name) {
  partition_change_results out;
  for (const Topic& topic : topics) {
    for (const auto& one : topic.partitions) out.add(std::pair(topic.*name, one.partition_index), one.error_code);
  }
  return out;
}

void add_audited_replicas(json_line& line, std::string_view key, const std::vector<broker_id>& replicas) {
  line.open_array(key);
  for (const broker_id replica : replicas) line.number({}, replica.value());
  line.close();
}

}  // namespace

void audit_create_topics(const change_exchange& of) {
  const auto messages =
      decode_exchange<wire::protocol::create_topics_request, wire::protocol::create_topics_response>(of);
  if (!messages) return;
  const auto results = topic_change_results(messages->second.topics);
  for (const auto& topic : messages->first.topics) {
    audit_change(of, {"create", "Topic", topic.name, results.of(topic.name)}, [&](json_line& line) {
      const bool is_assigned = !topic.assignments.empty();
      line.number("partitions", is_assigned ? std::ssize(topic.assignments) : topic.num_partitions);
      line.number("replication_factor",
                  is_assigned ? std::ssize(topic.assignments.front().broker_ids) : topic.replication_factor);
      line.open_array("settings");
      for (const auto& one : topic.configs) {
        line.open_object({});
        add_audited_setting(line, static_cast<std::int8_t>(metadata::config_resource_type::topic), one.name, one.value);
        line.close();
      }
      line.close();
    });
  }
}

void audit_delete_topics(const change_exchange& of) {
  const auto messages =
      decode_exchange<wire::protocol::delete_topics_request, wire::protocol::delete_topics_response>(of);
  if (!messages) return;
  const auto audit_deletion = [&](std::optional<std::string_view> name, const uuid& id, std::optional<errc> code) {
    audit_change(of, {"delete", "Topic", name.value_or(""), code}, [&](json_line& line) {
      if (id != uuid()) line.text("topic_id", id.to_string());
    });
  };
  // Only the response has the name of a topic that is deleted by its id.
  for (const auto& one : messages->second.responses) audit_deletion(one.name, one.topic_id, one.error_code);
  if (!messages->second.responses.empty()) return;
  for (const auto& one : messages->first.topics) audit_deletion(one.name, one.topic_id, std::nullopt);
  for (const std::string_view name : messages->first.topic_names) audit_deletion(name, uuid(), std::nullopt);
}

void audit_create_partitions(const change_exchange& of) {
  using namespace wire::protocol;
  const auto messages = decode_exchange<create_partitions_request, create_partitions_response>(of);
  if (!messages) return;
  const auto results = topic_change_results(messages->second.results);
  for (const auto& topic : messages->first.topics) {
    audit_change(of, {"add_partitions", "Topic", topic.name, results.of(topic.name)}, [&](json_line& line) {
      line.number("partitions", topic.count);
      const metadata::topic* old = of.before.find_topic(topic.name);
      if (old != nullptr) line.number("old_partitions", static_cast<std::int64_t>(old->partitions.size()));
    });
  }
}

void audit_delete_records(const change_exchange& of) {
  using namespace wire::protocol;
  const auto messages = decode_exchange<delete_records_request, delete_records_response>(of);
  if (!messages) return;
  const auto results =
      results_by_partition(messages->second.topics, &delete_records_response::delete_records_topic_result::name);
  for (const auto& topic : messages->first.topics) {
    for (const auto& one : topic.partitions) {
      audit_change(of, {"delete_records", "Topic", topic.name, results.of({topic.name, one.partition_index})},
                   [&](json_line& line) {
                     line.number("partition", one.partition_index.value()).number("before_offset", one.offset.value());
                   });
    }
  }
}

void audit_reassignments(const change_exchange& of) {
  using response = wire::protocol::alter_partition_reassignments_response;
  const auto messages = decode_exchange<wire::protocol::alter_partition_reassignments_request, response>(of);
  if (!messages) return;
  auto results = results_by_partition(messages->second.responses, &response::reassignable_topic_response::name);
  results.overall = messages->second.error_code;
  for (const auto& topic : messages->first.topics) {
    for (const auto& one : topic.partitions) {
      const std::string_view action = one.replicas ? "reassign" : "cancel_reassignment";
      audit_change(of, {action, "Topic", topic.name, results.of({topic.name, one.partition_index})},
                   [&](json_line& line) {
                     line.number("partition", one.partition_index.value());
                     if (one.replicas) add_audited_replicas(line, "replicas", *one.replicas);
                     const metadata::partition* old = of.before.find_partition(topic.name, one.partition_index);
                     if (old != nullptr) add_audited_replicas(line, "old_replicas", old->replicas);
                   });
    }
  }
}

void audit_directory_moves(const change_exchange& of) {
  using response = wire::protocol::alter_replica_log_dirs_response;
  const auto messages = decode_exchange<wire::protocol::alter_replica_log_dirs_request, response>(of);
  if (!messages) return;
  const auto results =
      results_by_partition(messages->second.results, &response::alter_replica_log_dir_topic_result::topic_name);
  for (const auto& directory : messages->first.dirs) {
    for (const auto& topic : directory.topics) {
      for (const partition_id partition : topic.partitions) {
        audit_change(
            of, {"move_replica", "Topic", topic.name, results.of({topic.name, partition})},
            [&](json_line& line) { line.number("partition", partition.value()).text("directory", directory.path); });
      }
    }
  }
}

void audit_elections(const change_exchange& of) {
  const auto messages =
      decode_exchange<wire::protocol::elect_leaders_request, wire::protocol::elect_leaders_response>(of);
  if (!messages) return;
  const std::string_view action =
      messages->first.election_type == 0 ? "elect_preferred_leader" : "elect_unclean_leader";
  const auto& got = messages->second;
  if (got.error_code != errc::none) return audit_change(of, {action, "Topic", "", got.error_code});
  for (const auto& topic : got.replica_election_results) {
    for (const auto& one : topic.partition_result) {
      if (one.error_code == errc::election_not_needed) continue;
      audit_change(of, {action, "Topic", topic.topic, one.error_code},
                   [&](json_line& line) { line.number("partition", one.partition_id.value()); });
    }
  }
}

}  // namespace moldau::broker
