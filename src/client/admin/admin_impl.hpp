#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/admin/admin_share_backlogs.hpp"
#include "client/admin/node_reports.hpp"
#include "client/admin/topic_rights.hpp"
#include "client/cluster/cluster.hpp"
#include "client/cluster/offset_calls.hpp"
#include "client/concurrently.hpp"
#include "client/runtime.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::client {

/// The admin's calls as coroutines on the client's thread; by subject in admin_*.cpp.
class admin::impl : public std::enable_shared_from_this<admin::impl> {
 public:
  explicit impl(client_options options);
  [[nodiscard]] static const std::shared_ptr<impl>& behind(const admin& handle) { return handle.impl_; }

  // admin_topics.cpp
  rt::task<result<std::vector<listed_topic>>> list_topics(call_token call);
  rt::task<result<outcomes<std::string, created_topic>>> create_topics(call_token call, std::vector<new_topic> topics,
                                                                       bool validate_only);
  rt::task<result<outcomes<std::string>>> delete_topics(call_token call, std::vector<std::string> names);
  rt::task<result<outcomes<topic_id>>> delete_topics_by_id(call_token call, std::vector<topic_id> ids);
  rt::task<result<outcomes<std::string>>> create_partitions(call_token call,
                                                            std::map<std::string, new_partitions> topics,
                                                            bool validate_only);
  // admin_describe_topics.cpp
  rt::task<result<topic_rights>> read_topic_rights(call_token call, std::vector<std::string> names);
  rt::task<result<outcomes<std::string, described_topic>>> describe_topics(call_token call,
                                                                           std::vector<std::string> names,
                                                                           describe_options with);
  rt::task<result<outcomes<topic_id, described_topic>>> describe_topics_by_id(call_token call,
                                                                              std::vector<topic_id> ids,
                                                                              describe_options with);
  // admin_partitions.cpp
  rt::task<result<outcomes<topic_partition, offset>>> delete_records(call_token call,
                                                                     std::map<topic_partition, offset> before);
  rt::task<result<outcomes<topic_partition, listed_offset>>> list_offsets(call_token call,
                                                                          std::map<topic_partition, offset_spec> of,
                                                                          isolation level);
  rt::task<result<outcomes<topic_partition, epoch_end>>> epoch_ends(call_token call,
                                                                    std::map<topic_partition, leader_epoch> epochs);
  rt::task<result<outcomes<topic_partition, std::vector<producer_state>>>> describe_producers(
      call_token call, std::vector<topic_partition> partitions);
  rt::task<result<outcomes<topic_partition>>> elect_leaders(call_token call, election how,
                                                            std::optional<std::vector<topic_partition>> partitions);

  // admin_reassignments.cpp
  rt::task<result<outcomes<topic_partition>>> alter_reassignments(call_token call, reassignment_targets targets,
                                                                  reassignment_options with);
  rt::task<result<std::map<topic_partition, reassignment>>> list_reassignments(call_token call);

  // admin_configs.cpp
  rt::task<result<outcomes<config_resource, std::vector<config_entry>>>> describe_configs(
      call_token call, std::vector<config_resource> of, bool documentation);
  rt::task<result<outcomes<config_resource>>> alter_configs(
      call_token call, std::map<config_resource, std::vector<config_change>> changes, bool validate_only);
  rt::task<result<std::vector<config_resource>>> list_config_resources(call_token call, std::vector<resource_type> of);

  // admin_users.cpp
  rt::task<result<outcomes<std::string, std::vector<scram_credential_info>>>> describe_users(
      call_token call, std::vector<std::string> names);
  rt::task<result<outcomes<std::string>>> alter_users(call_token call, std::vector<user_change> changes);

  // admin_groups.cpp
  rt::task<result<std::vector<listed_group>>> list_groups(call_token call, group_filter only);
  rt::task<result<outcomes<broker_id, std::vector<listed_group>>>> list_groups_by_broker(call_token call,
                                                                                         group_filter only);
  rt::task<result<outcomes<std::string, described_group>>> describe_groups(call_token call,
                                                                           std::vector<std::string> ids,
                                                                           describe_options with);
  /// Errors: `group_id_not_found` for a classic group too, and on a broker without consumer groups.
  rt::task<result<described_group>> describe_consumer_group(call_token call, std::string id, describe_options with);
  rt::task<result<outcomes<std::string>>> delete_groups(call_token call, std::vector<std::string> ids);
  rt::task<result<outcomes<std::string>>> remove_members(call_token call, std::string group,
                                                         std::vector<leaving_member> members);
  rt::task<result<std::map<topic_partition, committed_offset>>> group_offsets(
      call_token call, std::string group, std::optional<std::vector<topic_partition>> partitions);
  rt::task<result<outcomes<topic_partition>>> alter_group_offsets(call_token call, std::string group,
                                                                  std::map<topic_partition, committed_offset> offsets);
  rt::task<result<outcomes<topic_partition>>> delete_group_offsets(call_token call, std::string group,
                                                                   std::vector<topic_partition> partitions);

  // admin_streams_groups.cpp
  /// Errors: `group_id_not_found` for a group of another type too, and on a broker without streams groups.
  rt::task<result<described_group>> describe_streams_group(call_token call, std::string id, describe_options with);

  // admin_share_groups.cpp
  /// Errors: `group_id_not_found` for a group of another type too, and on a broker without share groups.
  rt::task<result<described_group>> describe_share_group(call_token call, std::string id, describe_options with);
  rt::task<result<outcomes<topic_partition, share_offset>>> share_group_offsets(call_token call, std::string group);
  rt::task<result<share_backlogs>> share_group_backlogs(call_token call, std::string group);
  rt::task<result<outcomes<topic_partition>>> alter_share_group_offsets(call_token call, std::string group,
                                                                        std::map<topic_partition, offset> offsets);
  rt::task<result<outcomes<std::string>>> delete_share_group_offsets(call_token call, std::string group,
                                                                     std::vector<std::string> topics);

  // admin_committed_ends.cpp
  rt::task<result<std::map<topic_partition, offset>>> committed_ends(call_token call,
                                                                     std::vector<topic_partition> partitions);

  // admin_transactions.cpp
  rt::task<result<std::vector<listed_transaction>>> list_transactions(call_token call, transaction_filter only);
  rt::task<result<outcomes<std::string, described_transaction>>> describe_transactions(call_token call,
                                                                                       std::vector<std::string> ids);
  rt::task<result<outcomes<std::string, fenced_producer>>> fence_producers(call_token call,
                                                                           std::vector<std::string> ids);
  rt::task<result<std::vector<open_transaction>>> open_transactions(call_token call,
                                                                    std::vector<topic_partition> partitions);
  rt::task<result<std::vector<open_transaction>>> find_hanging_transactions(call_token call, hanging_search where);
  rt::task<result<void>> abort_transaction(call_token call, open_transaction which);

  // admin_cluster.cpp
  rt::task<result<described_cluster>> describe_cluster(call_token call, describe_options with);
  rt::task<result<described_quorum>> describe_quorum(call_token call);
  rt::task<result<described_features>> describe_features(call_token call);
  rt::task<result<outcomes<std::string>>> update_features(call_token call, std::vector<feature_change> changes,
                                                          bool validate_only);
  rt::task<result<outcomes<broker_id, std::vector<described_log_dir>>>> describe_log_dirs(call_token call,
                                                                                          std::vector<broker_id> of);
  rt::task<result<wire::node_report>> report_node(call_token call, broker_id through, wire::node_query query);

  // admin_members.cpp
  rt::task<result<void>> unregister_broker(call_token call, broker_id id);
  rt::task<result<void>> add_voter(call_token call, broker_id id, directory_id directory,
                                   std::vector<voter_listener> listeners);
  rt::task<result<void>> remove_voter(call_token call, broker_id id, directory_id directory);

  // admin_acls.cpp
  rt::task<result<outcomes<acl_binding>>> create_acls(call_token call, std::vector<acl_binding> acls);
  rt::task<result<std::vector<acl_binding>>> describe_acls(call_token call, acl_filter only);
  rt::task<result<outcomes<acl_filter, std::vector<acl_binding>>>> delete_acls(call_token call,
                                                                               std::vector<acl_filter> filters);

  // admin_quotas.cpp
  rt::task<result<std::map<quota_entity, quota_values>>> describe_client_quotas(call_token call, quota_filter only);
  rt::task<result<outcomes<quota_entity>>> alter_client_quotas(call_token call,
                                                               std::map<quota_entity, quota_changes> changes,
                                                               bool validate_only);

  rt::task<result<client::statistics>> statistics(call_token call);
  rt::task<result<void>> close();
  [[nodiscard]] const runtime& home() const { return runtime_; }
  void stop() { runtime_.stop(); }

 private:
  /// How one thing is asked of one connection.
  template <typename Response>
  using asking = std::function<rt::task<result<peer::reply<Response>>>(peer::connection&)>;

  template <typename Response, typename Request>
  [[nodiscard]] static asking<Response> plainly(Request request) {
    return [request = std::move(request)](peer::connection& to) { return to.call<Response>(request); };
  }

  /// Asks any broker, with retries.
  template <typename Response, typename Judge>
  rt::task<result<peer::reply<Response>>> ask_any(call_token call, asking<Response> ask, Judge judge) {
    return ask_broker<Response>(std::move(call), no_broker, std::move(ask), std::move(judge));
  }
  /// The same of that broker, or with `no_broker` of any.
  template <typename Response, typename Judge>
  rt::task<result<peer::reply<Response>>> ask_broker(call_token call, broker_id id, asking<Response> ask, Judge judge) {
    return cluster_->with_retries(destination::broker(id), std::move(ask), std::move(judge), std::move(call));
  }
  /// The same of the controller, or of the broker that passes on to it.
  template <typename Response, typename Judge>
  rt::task<result<peer::reply<Response>>> ask_controller(call_token call, asking<Response> ask, Judge judge) {
    return cluster_->with_retries(destination::controller(), std::move(ask), std::move(judge), std::move(call));
  }
  /// The same of the coordinator of a group, or of a transactional id.
  template <typename Response, typename Judge>
  rt::task<result<peer::reply<Response>>> ask_coordinator(call_token call, std::string key, asking<Response> ask,
                                                          Judge judge,
                                                          coordinator_type type = coordinator_type::group) {
    return cluster_->with_retries(destination::coordinator(std::move(key), type), std::move(ask), std::move(judge),
                                  std::move(call));
  }

  /// One answer of a controller to several changes.
  template <typename Outcomes>
  struct answered {
    Outcomes outcomes;
    std::int32_t throttle_ms = 0;
  };
  /// Asks for all of `items`, and again for those that the controller puts off, once the time has passed that it names
  /// (KIP-599). What it still puts off when the call's time is over keeps that error.
  ///
  /// `ask(items)` gives a `task<result<answered<Outcomes>>>`, `key_of(item)` its key there.
  template <typename Outcomes, typename Items, typename Ask, typename KeyOf>
  rt::task<result<Outcomes>> within_quota(call_token call, Items items, Ask ask, KeyOf key_of) {
    const retry_timer time(*cluster_, options_.api_timeout_ms);
    Outcomes out;
    while (true) {
      MOLDAU_CO_TRY_ASSIGN(answered<Outcomes> got, co_await ask(items));
      for (auto& [key, outcome] : got.outcomes) out.insert_or_assign(key, std::move(outcome));
      std::erase_if(items, [&](const auto& item) {
        const auto at = out.find(key_of(item));
        return at == out.end() || at->second || at->second.error().code != errc::throttling_quota_exceeded;
      });
      const std::int64_t wait_ms = std::max<std::int64_t>(got.throttle_ms, options_.retry_backoff_ms);
      if (items.empty() || call.is_cancelled() || wait_ms >= time.left_ms()) co_return out;
      if (!co_await cluster_->nap(std::chrono::milliseconds(wait_ms)) || call.is_cancelled()) co_return out;
    }
  }

  // admin_own_changes.cpp
  /// The state of a topic after a change by this admin.
  struct expected_topic {
    /// Zero if the response didn't have it.
    topic_id id = {};
    std::int32_t partitions = 1;
    bool is_deleted = false;
  };
  using expected_topics = std::map<std::string, expected_topic>;
  using config_changes = std::map<config_resource, std::vector<config_change>>;
  rt::task<void> await_topics(call_token call, expected_topics expected);
  using offsets_change = std::function<rt::task<result<outcomes<topic_partition>>>()>;
  /// Retries `change` while the coordinator refuses a partition that the pinned broker already shows.
  rt::task<result<outcomes<topic_partition>>> retry_for_new_partitions(call_token call, offsets_change change);
  rt::task<void> await_configs(call_token call, config_changes expected);
  /// Until all of `acls` are there, or all are gone.
  rt::task<void> await_acls(call_token call, std::vector<acl_binding> acls, bool are_present);
  rt::task<void> await_quotas(call_token call, std::map<quota_entity, quota_changes> expected);

  /// Asks who the brokers are, again after failures in passing.
  rt::task<result<void>> learn_brokers(call_token call);

  const client_options options_;
  runtime runtime_;
  std::shared_ptr<cluster> cluster_;
};

/// `errc::not_controller` if one of a response's results has it, which asks for a retry; otherwise `errc::none`.
template <typename Results>
[[nodiscard]] errc not_controller_among(const Results& results) {
  const bool has_moved =
      std::ranges::any_of(results, [](const auto& one) { return one.error_code == errc::not_controller; });
  return has_moved ? errc::not_controller : errc::none;
}

/// The bits of KIP-430 as a list; nothing if they weren't told.
[[nodiscard]] std::vector<acl_operation> operations_of(std::int32_t bits);

/// The outcome that a code and the broker's words make; without words the code's name has to do.
[[nodiscard]] result<void> outcome_of(errc code, const std::optional<std::string_view>& words, std::string_view what);

}  // namespace moldau::client
