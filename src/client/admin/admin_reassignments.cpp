#include <fmt/format.h>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/list_partition_reassignments_request.hpp"
#include "core/wire/protocol/list_partition_reassignments_response.hpp"

namespace moldau::client {

using namespace wire::protocol;

namespace {

/// The response's own error, if another attempt may succeed.
constexpr auto reassignment_retry_code = [](const auto& answer) {
  const errc code = answer->error_code;
  return code == errc::not_controller || code == errc::request_timed_out ? code : errc::none;
};

}  // namespace

rt::task<result<outcomes<topic_partition>>> admin::impl::alter_reassignments(call_token call,
                                                                             reassignment_targets targets,
                                                                             reassignment_options with) {
  const auto self = shared_from_this();
  alter_partition_reassignments_request request;
  request.timeout_ms = static_cast<std::int32_t>(options_.request_timeout_ms);
  request.allow_replication_factor_change = with.allow_replication_factor_change;
  for (const auto& [partition, replicas] : targets) {
    if (request.topics.empty() || request.topics.back().name != partition.topic) {
      request.topics.emplace_back().name = partition.topic;
    }
    auto& asked = request.topics.back().partitions.emplace_back();
    asked.partition_index = partition.partition;
    asked.replicas = replicas;
  }
  const std::int16_t version_min = with.allow_replication_factor_change ? 0 : 1;
  const auto ask = [&](peer::connection& to) {
    return to.call<alter_partition_reassignments_response>(request, {.version_min = version_min});
  };
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await ask_controller<alter_partition_reassignments_response>(
                                              call, ask, reassignment_retry_code));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, answer->error_message, "the reassignments"));
  outcomes<topic_partition> out;
  for (const auto& [partition, replicas] : targets) {
    out[partition] = fail(errc::unknown_server_error, "the controller's response leaves this partition out");
  }
  for (const auto& topic : answer->responses) {
    for (const auto& one : topic.partitions) {
      out[{std::string(topic.name), one.partition_index}] =
          outcome_of(one.error_code, one.error_message, fmt::format("{}-{}", topic.name, one.partition_index.value()));
    }
  }
  co_return out;
}

rt::task<result<std::map<topic_partition, reassignment>>> admin::impl::list_reassignments(call_token call) {
  const auto self = shared_from_this();
  list_partition_reassignments_request request;
  request.timeout_ms = static_cast<std::int32_t>(options_.request_timeout_ms);
  MOLDAU_CO_TRY_ASSIGN(const auto answer,
                       co_await ask_controller<list_partition_reassignments_response>(
                           call, plainly<list_partition_reassignments_response>(request), reassignment_retry_code));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, answer->error_message, "the reassignments"));
  std::map<topic_partition, reassignment> out;
  for (const auto& topic : answer->topics) {
    for (const auto& one : topic.partitions) {
      out[{std::string(topic.name), one.partition_index}] = {
          .replicas = one.replicas, .adding = one.adding_replicas, .removing = one.removing_replicas};
    }
  }
  co_return out;
}

async<outcomes<topic_partition>> admin::alter_reassignments(reassignment_targets targets, reassignment_options with) {
  return impl_->home().start<outcomes<topic_partition>>(
      [self = impl_, targets = std::move(targets), with](call_token call) mutable {
        return self->alter_reassignments(std::move(call), std::move(targets), with);
      });
}

async<std::map<topic_partition, reassignment>> admin::list_reassignments() {
  return impl_->home().start<std::map<topic_partition, reassignment>>(
      [self = impl_](call_token call) { return self->list_reassignments(std::move(call)); });
}

}  // namespace moldau::client
