#include <fmt/format.h>

#include <iterator>

#include "client/admin/admin_impl.hpp"
#include "core/base/release.hpp"
#include "core/base/topic_name.hpp"
#include "core/wire/directory_status.hpp"
#include "core/wire/protocol/api_versions_request.hpp"
#include "core/wire/protocol/api_versions_response.hpp"
#include "core/wire/protocol/describe_cluster_request.hpp"
#include "core/wire/protocol/describe_cluster_response.hpp"
#include "core/wire/protocol/describe_log_dirs_request.hpp"
#include "core/wire/protocol/describe_log_dirs_response.hpp"
#include "core/wire/protocol/describe_quorum_request.hpp"
#include "core/wire/protocol/describe_quorum_response.hpp"
#include "core/wire/protocol/update_features_request.hpp"
#include "core/wire/protocol/update_features_response.hpp"
#include "core/wire/tiering_status.hpp"

namespace moldau::client {

using namespace wire::protocol;

rt::task<result<described_cluster>> admin::impl::describe_cluster(call_token call, describe_options with) {
  const auto self = shared_from_this();
  const auto ask = [&](peer::connection& to) -> rt::task<result<peer::reply<describe_cluster_response>>> {
    MOLDAU_CO_TRY_ASSIGN(const std::int16_t version,
                         to.api_versions().choose(
                             describe_cluster_request::api_key, "DescribeCluster",
                             {describe_cluster_request::min_version, describe_cluster_request::max_stable_version}));
    describe_cluster_request request{.include_cluster_authorized_operations = with.authorized_operations,
                                     .include_fenced_brokers = version >= 2};
    co_return co_await to.call_at<describe_cluster_response>(version, std::move(request));
  };
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await ask_any<describe_cluster_response>(
                                              call, ask, [](const auto& a) { return a->error_code; }));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, answer->error_message, "the cluster"));
  described_cluster out{.id = std::string(answer->cluster_id),
                        .controller = answer->controller_id,
                        .nodes = {},
                        .authorized_operations = operations_of(answer->cluster_authorized_operations)};
  for (const auto& broker : answer->brokers) {
    out.nodes.push_back({.id = broker.broker_id,
                         .host = std::string(broker.host),
                         .port = static_cast<std::uint16_t>(broker.port),
                         .rack = broker.rack ? std::optional<std::string>(*broker.rack) : std::nullopt,
                         .is_fenced = broker.is_fenced});
  }
  co_return out;
}

rt::task<result<described_quorum>> admin::impl::describe_quorum(call_token call) {
  const auto self = shared_from_this();
  describe_quorum_request request;
  request.topics.push_back({.topic_name = base::metadata_topic, .partitions = {{.partition_index = partition_id(0)}}});
  const auto code_of = [](const auto& a) {
    if (a->error_code != errc::none) return a->error_code;
    return a->topics.empty() || a->topics.front().partitions.empty() ? errc::unknown_topic_or_partition
                                                                     : a->topics.front().partitions.front().error_code;
  };
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await ask_any<describe_quorum_response>(
                                              call, plainly<describe_quorum_response>(request), [&](const auto& a) {
                                                const errc code = code_of(a);
                                                return code == errc::unknown_topic_or_partition ? errc::none : code;
                                              }));
  MOLDAU_CO_TRY(outcome_of(code_of(answer), answer->error_message, "the metadata quorum"));
  const auto& found = answer->topics.front().partitions.front();
  described_quorum out{
      .leader = found.leader_id, .leader_epoch = found.leader_epoch, .high_watermark = found.high_watermark};
  const auto take = [](const auto& from, std::vector<quorum_replica>& to) {
    for (const auto& replica : from) {
      to.push_back({.id = replica.replica_id,
                    .directory = replica.replica_directory_id,
                    .log_end_offset = replica.log_end_offset,
                    .last_fetch_ms = replica.last_fetch_timestamp,
                    .last_caught_up_ms = replica.last_caught_up_timestamp});
    }
  };
  take(found.current_voters, out.voters);
  take(found.observers, out.observers);
  co_return out;
}

rt::task<result<described_features>> admin::impl::describe_features(call_token call) {
  const auto self = shared_from_this();
  auto ask = plainly<api_versions_response>(
      api_versions_request{.client_software_name = "moldau", .client_software_version = base::release});
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await ask_any<api_versions_response>(
                                              call, std::move(ask), [](const auto& a) { return a->error_code; }));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, std::nullopt, "the features"));
  described_features out{.features = {}, .epoch = answer->finalized_features_epoch};
  for (const auto& feature : answer->supported_features) {
    auto& level = out.features[std::string(feature.name)];
    level.supported_least = feature.min_version;
    level.supported_most = feature.max_version;
  }
  for (const auto& feature : answer->finalized_features) {
    out.features[std::string(feature.name)].finalized = feature.max_version_level;
  }
  co_return out;
}

rt::task<result<outcomes<std::string>>> admin::impl::update_features(call_token call,
                                                                     std::vector<feature_change> changes,
                                                                     bool validate_only) {
  const auto self = shared_from_this();
  update_features_request request{.timeout_ms = static_cast<std::int32_t>(options_.request_timeout_ms),
                                  .validate_only = validate_only};
  for (const feature_change& change : changes) {
    request.feature_updates.push_back({.feature = change.feature,
                                       .max_version_level = change.level,
                                       .upgrade_type = static_cast<std::int8_t>(change.what)});
  }
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await ask_controller<update_features_response>(
                                              call, plainly<update_features_response>(request), [](const auto& a) {
                                                return a->error_code == errc::not_controller ? a->error_code
                                                                                             : errc::none;
                                              }));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, answer->error_message, "the features"));
  outcomes<std::string> out;
  for (const feature_change& change : changes) out[change.feature] = {};
  for (const auto& done : answer->results) {
    out[std::string(done.feature)] = outcome_of(done.error_code, done.error_message, done.feature);
  }
  co_return out;
}

async<wire::node_report> report_node(admin& with, broker_id through, wire::node_query query) {
  const auto& body = admin::impl::behind(with);
  return body->home().start<wire::node_report>(
      [self = body, through, query](call_token call) { return self->report_node(std::move(call), through, query); });
}

rt::task<result<wire::node_report>> admin::impl::report_node(call_token call, broker_id through,
                                                             wire::node_query query) {
  const auto self = shared_from_this();
  if (!cluster_->view().nodes().contains(through)) MOLDAU_CO_TRY(co_await learn_brokers(call));
  const std::string field = query.encode();
  describe_cluster_request request;
  request.unknown_tags.push_back({.tag = wire::node_report_tag, .data = as_bytes(field)});
  MOLDAU_CO_TRY_ASSIGN(const connection_ptr to, co_await cluster_->broker(through));
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await to->call<describe_cluster_response>(request));
  auto report = wire::find_node_field<wire::node_report>(answer->unknown_tags);
  if (report) co_return *std::move(report);
  co_return fail(errc::unsupported_version, "it is Apache Kafka, or this user lacks Describe on the cluster");
}

rt::task<result<outcomes<broker_id, std::vector<described_log_dir>>>> admin::impl::describe_log_dirs(
    call_token call, std::vector<broker_id> of) {
  const auto self = shared_from_this();
  MOLDAU_CO_TRY(co_await learn_brokers(call));
  if (of.empty()) {
    for (const auto& [id, node] : cluster_->view().nodes()) of.push_back(id);
  }
  describe_log_dirs_request request;
  request.topics.reset();
  const auto ask = [&](broker_id id) -> rt::task<result<peer::reply<describe_log_dirs_response>>> {
    retry_timer timer(*cluster_, options_.api_timeout_ms);
    while (true) {
      // A broker that is gone or silent would be asked for as long as the call may take: it is told of at once. Only a
      // connection that ends under the question is made anew.
      MOLDAU_CO_TRY_ASSIGN(const connection_ptr to, co_await cluster_->broker(id));
      auto answer = co_await to->call<describe_log_dirs_response>(request);
      if (answer || answer.error().code == errc::timed_out || !may_retry(answer.error().code)) co_return answer;
      if (call.is_cancelled() || !co_await timer.wait()) co_return answer;
    }
  };
  outcomes<broker_id, std::vector<described_log_dir>> out;
  co_await for_each_concurrently(of, [&](broker_id id) -> rt::task<void> {
    const auto answer = co_await ask(id);
    if (!answer) {
      out[id] = std::unexpected(cluster_->with_cause(answer.error()));
      co_return;
    }
    if (auto outcome = outcome_of((*answer)->error_code, std::nullopt, fmt::format("broker {}", id.value()));
        !outcome) {
      out[id] = std::unexpected(outcome.error());
      co_return;
    }
    std::vector<described_log_dir> directories;
    for (const auto& found : (*answer)->results) {
      wire::directory_status status = wire::directory_status::find(found.unknown_tags);
      described_log_dir directory{.path = std::string(found.log_dir),
                                  .state = found.error_code,
                                  .total_bytes = found.total_bytes,
                                  .usable_bytes = found.usable_bytes,
                                  .is_cordoned = found.is_cordoned,
                                  .file_system_id = std::move(status.file_system_id),
                                  .problems = std::move(status.problems),
                                  .warnings = std::move(status.warnings)};
      for (const auto& topic : found.topics) {
        for (const auto& p : topic.partitions) {
          directory.replicas.push_back({.partition = {std::string(topic.name), p.partition_index},
                                        .size_bytes = p.partition_size,
                                        .offset_lag = p.offset_lag,
                                        .is_future = p.is_future_key});
          const auto field = std::ranges::find(p.unknown_tags, wire::tiering_status_tag, &wire::unknown_tag::tag);
          auto tiering = field == p.unknown_tags.end() ? std::nullopt : wire::tiering_status::decode(field->data);
          if (!tiering) continue;
          directory.replicas.back().remote_bytes = tiering->remote_bytes;
          directory.replicas.back().upload_lag_bytes = tiering->lag_bytes;
          directory.replicas.back().tiering_error = std::move(tiering->error);
        }
      }
      directories.push_back(std::move(directory));
    }
    out[id] = std::move(directories);
  });
  if (call.is_cancelled()) co_return fail(errc::cancelled, "the caller cancelled the call");
  co_return out;
}

}  // namespace moldau::client
