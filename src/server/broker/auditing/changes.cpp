#include "server/broker/auditing/changes.hpp"

#include <string>
#include <tuple>

#include "core/wire/protocol/add_raft_voter_request.hpp"
#include "core/wire/protocol/add_raft_voter_response.hpp"
#include "core/wire/protocol/alter_share_group_offsets_request.hpp"
#include "core/wire/protocol/alter_share_group_offsets_response.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "core/wire/protocol/delete_groups_request.hpp"
#include "core/wire/protocol/delete_groups_response.hpp"
#include "core/wire/protocol/delete_share_group_offsets_request.hpp"
#include "core/wire/protocol/delete_share_group_offsets_response.hpp"
#include "core/wire/protocol/offset_delete_request.hpp"
#include "core/wire/protocol/offset_delete_response.hpp"
#include "core/wire/protocol/remove_raft_voter_request.hpp"
#include "core/wire/protocol/remove_raft_voter_response.hpp"
#include "core/wire/protocol/unregister_broker_request.hpp"
#include "core/wire/protocol/unregister_broker_response.hpp"
#include "core/wire/protocol/unregister_controller_request.hpp"
#include "core/wire/protocol/unregister_controller_response.hpp"
#include "core/wire/protocol/update_features_request.hpp"
#include "core/wire/protocol/update_features_response.hpp"
#include "core/wire/protocol/write_txn_markers_request.hpp"
#include "core/wire/protocol/write_txn_markers_response.hpp"
#include "server/broker/auditing/events.hpp"

namespace moldau::broker {
namespace {

using security::audit::json_line;

security::audit::outcome audit_outcome_of(std::optional<errc> code) {
  switch (code.value_or(errc::request_timed_out)) {
    case errc::none:
      return security::audit::outcome::success;
    case errc::topic_authorization_failed:
    case errc::group_authorization_failed:
    case errc::cluster_authorization_failed:
      return security::audit::outcome::denied;
    case errc::request_timed_out:
    case errc::not_controller:
    case errc::not_coordinator:
    case errc::unknown_server_error:
      return security::audit::outcome::unknown;
    default:
      return security::audit::outcome::failure;
  }
}

template <typename Request, typename Response>
void audit_node_change(const change_exchange& of, std::string_view action, broker_id Request::* node) {
  const auto messages = decode_exchange<Request, Response>(of);
  if (!messages) return;
  audit_change(of, {action, "Node", std::to_string((messages->first.*node).value()), messages->second.error_code});
}

void audit_unregister_broker(const change_exchange& of) {
  using namespace wire::protocol;
  audit_node_change<unregister_broker_request, unregister_broker_response>(of, "unregister",
                                                                           &unregister_broker_request::broker_id);
}

void audit_unregister_controller(const change_exchange& of) {
  using namespace wire::protocol;
  audit_node_change<unregister_controller_request, unregister_controller_response>(
      of, "unregister_controller", &unregister_controller_request::controller_id);
}

void audit_add_voter(const change_exchange& of) {
  using namespace wire::protocol;
  audit_node_change<add_raft_voter_request, add_raft_voter_response>(of, "add_voter",
                                                                     &add_raft_voter_request::voter_id);
}

void audit_remove_voter(const change_exchange& of) {
  using namespace wire::protocol;
  audit_node_change<remove_raft_voter_request, remove_raft_voter_response>(of, "remove_voter",
                                                                           &remove_raft_voter_request::voter_id);
}

void audit_features(const change_exchange& of) {
  const auto messages =
      decode_exchange<wire::protocol::update_features_request, wire::protocol::update_features_response>(of);
  if (!messages) return;
  change_results<std::string_view> results{.overall = messages->second.error_code};
  for (const auto& one : messages->second.results) results.add(one.feature, one.error_code);
  for (const auto& update : messages->first.feature_updates) {
    // From version 2 on, a success lists no features.
    audit_change(of, {"alter", "Feature", update.feature, results.of(update.feature).value_or(errc::none)},
                 [&](json_line& line) {
                   line.number("level", update.max_version_level);
                   // The quorum's level isn't in the image.
                   if (update.feature != "kraft.version")
                     line.number("old_level", of.before.feature_level(update.feature));
                 });
  }
}

void audit_delete_groups(const change_exchange& of) {
  const auto messages =
      decode_exchange<wire::protocol::delete_groups_request, wire::protocol::delete_groups_response>(of);
  if (!messages) return;
  change_results<std::string_view> results;
  for (const auto& one : messages->second.results) results.add(one.group_id, one.error_code);
  for (const std::string_view group : messages->first.groups_names) {
    audit_change(of, {"delete", "Group", group, results.of(group)});
  }
}

/// One event for each topic of the response, or for each of its partitions if it has them.
template <typename Request, typename Response>
void audit_group_offsets(const change_exchange& of, std::string_view action) {
  const auto messages = decode_exchange<Request, Response>(of);
  if (!messages) return;
  const std::string_view group = messages->first.group_id;
  const Response& got = messages->second;
  if (got.error_code != errc::none) return audit_change(of, {action, "Group", group, got.error_code});
  std::map<std::pair<std::string_view, partition_id>, std::int64_t> starts;
  if constexpr (std::is_same_v<Request, wire::protocol::alter_share_group_offsets_request>) {
    for (const auto& topic : messages->first.topics) {
      for (const auto& one : topic.partitions)
        starts[{topic.topic_name, one.partition_index}] = one.start_offset.value();
    }
  }
  const auto audit_topic = [&](std::string_view name, const auto& topic) {
    if constexpr (requires { topic.partitions; }) {
      for (const auto& one : topic.partitions) {
        audit_change(of, {action, "Group", group, one.error_code}, [&](json_line& line) {
          line.text("topic", name).number("partition", one.partition_index.value());
          const auto start = starts.find({name, one.partition_index});
          if (start != starts.end()) line.number("offset", start->second);
        });
      }
    } else {
      audit_change(of, {action, "Group", group, topic.error_code}, [&](json_line& line) { line.text("topic", name); });
    }
  };
  if constexpr (requires { got.topics; }) {
    for (const auto& topic : got.topics) audit_topic(topic.name, topic);
  } else {
    for (const auto& topic : got.responses) audit_topic(topic.topic_name, topic);
  }
}

void audit_delete_offsets(const change_exchange& of) {
  audit_group_offsets<wire::protocol::offset_delete_request, wire::protocol::offset_delete_response>(of,
                                                                                                     "delete_offsets");
}

void audit_alter_share_offsets(const change_exchange& of) {
  using namespace wire::protocol;
  audit_group_offsets<alter_share_group_offsets_request, alter_share_group_offsets_response>(of, "alter_offsets");
}

void audit_delete_share_offsets(const change_exchange& of) {
  using namespace wire::protocol;
  audit_group_offsets<delete_share_group_offsets_request, delete_share_group_offsets_response>(of, "delete_offsets");
}

void audit_transaction_markers(const change_exchange& of) {
  using namespace wire::protocol;
  const auto messages = decode_exchange<write_txn_markers_request, write_txn_markers_response>(of);
  if (!messages) return;
  change_results<std::tuple<producer_id, std::string_view, partition_id>> results;
  for (const auto& marker : messages->second.markers) {
    for (const auto& topic : marker.topics) {
      for (const auto& one : topic.partitions)
        results.add({marker.producer_id, topic.name, one.partition_index}, one.error_code);
    }
  }
  for (const auto& marker : messages->first.markers) {
    const std::string_view action = marker.transaction_result ? "commit_transaction" : "abort_transaction";
    for (const auto& topic : marker.topics) {
      for (const partition_id partition : topic.partition_indexes) {
        audit_change(of, {action, "Topic", topic.name, results.of({marker.producer_id, topic.name, partition})},
                     [&](json_line& line) {
                       line.number("partition", partition.value()).number("producer_id", marker.producer_id.value());
                     });
      }
    }
  }
}

}  // namespace

void audit_change(const change_exchange& of, const audited_change& change,
                  const std::function<void(json_line&)>& describe) {
  audit_request(of.at, of.cause, security::audit::event_kind::change, audit_outcome_of(change.code),
                [&](json_line& line) {
                  line.text("action", change.action).text("resource_type", change.resource_type);
                  line.text("resource", change.resource);
                  if (change.code && *change.code != errc::none) line.text("error", name(*change.code));
                  if (describe) describe(line);
                });
}

change_describer find_change_describer(std::int16_t key) {
  using wire::protocol::api_key;
  static constexpr std::pair<api_key, change_describer> describers[] = {
      {api_key::create_topics, &audit_create_topics},
      {api_key::delete_topics, &audit_delete_topics},
      {api_key::delete_records, &audit_delete_records},
      {api_key::write_txn_markers, &audit_transaction_markers},
      {api_key::create_acls, &audit_create_acls},
      {api_key::delete_acls, &audit_delete_acls},
      {api_key::alter_configs, &audit_alter_configs},
      {api_key::alter_replica_log_dirs, &audit_directory_moves},
      {api_key::create_partitions, &audit_create_partitions},
      {api_key::delete_groups, &audit_delete_groups},
      {api_key::elect_leaders, &audit_elections},
      {api_key::incremental_alter_configs, &audit_incremental_alter_configs},
      {api_key::alter_partition_reassignments, &audit_reassignments},
      {api_key::offset_delete, &audit_delete_offsets},
      {api_key::alter_client_quotas, &audit_quotas},
      {api_key::alter_user_scram_credentials, &audit_users},
      {api_key::update_features, &audit_features},
      {api_key::unregister_broker, &audit_unregister_broker},
      {api_key::unregister_controller, &audit_unregister_controller},
      {api_key::add_raft_voter, &audit_add_voter},
      {api_key::remove_raft_voter, &audit_remove_voter},
      {api_key::alter_share_group_offsets, &audit_alter_share_offsets},
      {api_key::delete_share_group_offsets, &audit_delete_share_offsets},
  };
  for (const auto& [api, describer] : describers) {
    if (api == static_cast<api_key>(key)) return describer;
  }
  return nullptr;
}

}  // namespace moldau::broker
