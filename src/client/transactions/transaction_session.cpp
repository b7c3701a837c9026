#include "client/transactions/transaction_session.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "client/cluster/leader_calls.hpp"
#include "client/time.hpp"
#include "core/base/release.hpp"
#include "core/values/backoff.hpp"
#include "core/wire/protocol/add_offsets_to_txn_request.hpp"
#include "core/wire/protocol/add_offsets_to_txn_response.hpp"
#include "core/wire/protocol/add_partitions_to_txn_request.hpp"
#include "core/wire/protocol/add_partitions_to_txn_response.hpp"
#include "core/wire/protocol/api_versions_request.hpp"
#include "core/wire/protocol/api_versions_response.hpp"
#include "core/wire/protocol/end_txn_request.hpp"
#include "core/wire/protocol/end_txn_response.hpp"
#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "core/wire/protocol/txn_offset_commit_request.hpp"
#include "core/wire/protocol/txn_offset_commit_response.hpp"

namespace moldau::client {

using namespace wire::protocol;

namespace {

/// The version of EndTxn and of TxnOffsetCommit tells the broker which protocol the producer speaks.
constexpr peer::call_options new_protocol_versions{.version_min = 5};
/// From version 6 on, TxnOffsetCommit takes topic ids, and the caller's offsets have only names.
constexpr peer::call_options new_commit_versions{.version_max = 5, .version_min = 5};
/// TxnOffsetCommit carries the membership from version 3 on.
constexpr peer::call_options old_protocol_versions{.version_max = 4, .version_min = 3};
/// Later versions of AddPartitionsToTxn are for brokers.
constexpr peer::call_options add_partitions_versions{.version_max = 3};
/// InitProducerId carries the caller's epoch from version 3 on. Without it, a fenced producer would fence its
/// successor.
constexpr peer::call_options init_versions{.version_min = 3};

/// The coordinator may have written the change although it responded with this code.
bool may_have_had_effect(errc code) {
  return code == errc::coordinator_not_available || code == errc::not_coordinator || code == errc::request_timed_out ||
         code == errc::network_exception || code == errc::unknown_server_error;
}

/// Keeps the most serious of a response's codes: final ones before those that ask for a retry.
void keep_worst(errc& worst, errc code) {
  if (code == errc::none || code == errc::operation_not_attempted) return;
  if (worst == errc::none || (may_retry(worst) && !may_retry(code))) worst = code;
}

std::unexpected<transaction_error> failure_with(error why, recovery next, bool outcome_unknown = false) {
  return std::unexpected(transaction_error{std::move(why), next, outcome_unknown});
}

transaction_result<> classified(const result<void>& outcome) {
  if (outcome) return {};
  return failure_with(outcome.error(), recovery_from(outcome.error().code));
}

}  // namespace

recovery recovery_from(errc code) {
  switch (code) {
    case errc::producer_fenced:
    case errc::invalid_producer_id_mapping:
    case errc::transactional_id_authorization_failed:
    case errc::cluster_authorization_failed:
    case errc::unsupported_version:
    case errc::closed:
      return recovery::give_up;
    default:
      // Also INVALID_PRODUCER_EPOCH: only the abort can tell a transaction's timeout from a newer producer.
      return recovery::abort;
  }
}

transaction_session::transaction_session(std::shared_ptr<cluster> of, std::string id, std::int32_t timeout_ms)
    : cluster_(std::move(of)), id_(std::move(id)), timeout_ms_(timeout_ms) {}

template <typename Ask>
rt::task<result<void>> transaction_session::call(exchange& how, Ask ask) {
  const client_options& options = cluster_->options();
  const coordinator_type type = how.group != nullptr ? coordinator_type::group : coordinator_type::transaction;
  const std::string& key = how.group != nullptr ? *how.group : id_;
  int waits_for_markers = 0;
  int other_waits = 0;
  while (true) {
    error why;
    const result<connection_ptr> to = co_await cluster_->coordinator(key, link_use::coordinator, type);
    if (!to) {
      why = to.error();
    } else if (const result<errc> code = co_await ask(**to); !code) {
      why = cluster_->with_cause(code.error());
      how.is_in_doubt = how.is_in_doubt || why.code != errc::unsupported_version;
      cluster_->forget_coordinator(key, type);
    } else if (*code == errc::none) {
      last_error_.clear();
      co_return result<void>();
    } else {
      why = {*code, std::string(meaning(*code))};
      how.is_in_doubt = how.is_in_doubt || may_have_had_effect(*code);
      if (*code == errc::not_coordinator || *code == errc::coordinator_not_available) {
        cluster_->forget_coordinator(key, type);
      }
    }
    last_error_ = why.message;
    if (may_retry(why.code) || why.code == errc::malformed) {
      // The previous transaction's markers usually take a millisecond or two.
      const std::int64_t wait_ms =
          why.code == errc::concurrent_transactions
              ? values::backoff_ms(1, waits_for_markers++, options.retry_backoff_ms)
              : values::backoff_ms(options.retry_backoff_ms, other_waits++, options.retry_backoff_max_ms);
      const bool is_open = co_await cluster_->nap(with_jitter(cluster_->world(), wait_ms));
      if (is_open && (!how.is_wanted || how.is_wanted())) continue;
      if (!is_open) why = {errc::closed, "the producer has been closed"};
    }
    last_error_.clear();
    co_return fail(why.code, fmt::format("transactional id '{}': can't {}: {}", id_, how.purpose, why.message));
  }
}

/// Asks anew, because a connection's versions are those of the moment when it was opened.
rt::task<result<bool>> transaction_session::offers_new_protocol() {
  bool is_offered = false;
  exchange how{.purpose = "reach the coordinator"};
  const auto ask = [&](peer::connection& to) -> rt::task<result<errc>> {
    api_versions_request request{.client_software_name = "moldau", .client_software_version = base::release};
    MOLDAU_CO_TRY_ASSIGN(const auto response, co_await to.call<api_versions_response>(std::move(request)));
    const bool has_level = std::ranges::any_of(response->finalized_features, [](const auto& feature) {
      return feature.name == "transaction.version" && feature.max_version_level >= 2;
    });
    const bool has_version = std::ranges::any_of(response->api_keys, [](const auto& api) {
      return api.api_key == end_txn_request::api_key && api.max_version >= new_protocol_versions.version_min;
    });
    is_offered = has_level && has_version;
    co_return response->error_code;
  };
  MOLDAU_CO_TRY(co_await call(how, ask));
  protocol_checked_at_ = cluster_->world().now();
  co_return is_offered;
}

rt::task<result<void>> transaction_session::raise_epoch() {
  exchange how{.purpose = "initialise the producer"};
  const auto ask = [this](peer::connection& to) -> rt::task<result<errc>> {
    init_producer_id_request request{.transactional_id = id_,
                                     .transaction_timeout_ms = timeout_ms_,
                                     .producer_id = identity_.id,
                                     .producer_epoch = identity_.epoch};
    MOLDAU_CO_TRY_ASSIGN(const auto response,
                         co_await to.call<init_producer_id_response>(std::move(request), init_versions));
    if (response->error_code == errc::none) identity_ = {response->producer_id, response->producer_epoch};
    co_return response->error_code == errc::invalid_producer_epoch ? errc::producer_fenced : response->error_code;
  };
  co_return co_await call(how, ask);
}

rt::task<transaction_result<>> transaction_session::prepare() {
  const result<bool> offered = co_await offers_new_protocol();
  if (!offered) co_return failure_with(offered.error(), recovery::give_up);
  if (is_epoch_spoiled_ || *offered != uses_new_protocol_) {
    const result<void> raised = co_await raise_epoch();
    if (!raised) co_return failure_with(raised.error(), recovery::give_up);
  }
  uses_new_protocol_ = *offered;
  is_epoch_spoiled_ = needs_preparing_ = false;
  co_return transaction_result<>();
}

rt::task<transaction_result<>> transaction_session::add_partitions(const std::set<topic_partition>& partitions,
                                                                   std::function<bool()> is_wanted) {
  MOLDAU_ASSERT(!uses_new_protocol_);
  std::string refused;
  exchange how{.purpose = "add partitions to the transaction", .is_wanted = std::move(is_wanted)};
  const auto ask = [&](peer::connection& to) -> rt::task<result<errc>> {
    add_partitions_to_txn_request request{.v3_and_below_transactional_id = id_,
                                          .v3_and_below_producer_id = identity_.id,
                                          .v3_and_below_producer_epoch = identity_.epoch};
    for (const topic_partition& one : partitions) {
      topic_entry(request.v3_and_below_topics, one.topic).partitions.push_back(one.partition);
    }
    may_be_open_ = true;
    MOLDAU_CO_TRY_ASSIGN(const auto response,
                         co_await to.call<add_partitions_to_txn_response>(std::move(request), add_partitions_versions));
    errc worst = errc::none;
    std::size_t added = 0;
    for (const auto& topic : response->results_by_topic_v3_and_below) {
      for (const auto& one : topic.results_by_partition) {
        keep_worst(worst, one.partition_error_code);
        if (one.partition_error_code == errc::none) ++added;
        if (one.partition_error_code == errc::topic_authorization_failed) refused = topic.name;
      }
    }
    if (worst == errc::none && added != partitions.size()) co_return fail(errc::malformed, "a partition wasn't added");
    co_return worst;
  };
  result<void> done = co_await call(how, ask);
  is_open_ = is_open_ || done.has_value();
  is_epoch_spoiled_ = is_epoch_spoiled_ || how.is_in_doubt;
  if (!done && !refused.empty()) done.error().message += fmt::format(" (topic '{}')", refused);
  co_return classified(done);
}

rt::task<result<void>> transaction_session::add_group(const std::string& group, std::function<bool()> is_wanted) {
  exchange how{.purpose = "add offsets to the transaction", .is_wanted = std::move(is_wanted)};
  const auto ask = [&](peer::connection& to) -> rt::task<result<errc>> {
    add_offsets_to_txn_request request{
        .transactional_id = id_, .producer_id = identity_.id, .producer_epoch = identity_.epoch, .group_id = group};
    may_be_open_ = true;
    MOLDAU_CO_TRY_ASSIGN(const auto response, co_await to.call<add_offsets_to_txn_response>(std::move(request)));
    co_return response->error_code;
  };
  result<void> done = co_await call(how, ask);
  is_open_ = is_open_ || done.has_value();
  is_epoch_spoiled_ = is_epoch_spoiled_ || how.is_in_doubt;
  co_return done;
}

rt::task<transaction_result<>> transaction_session::send_offsets(const group_offsets& offsets) {
  const group_metadata& member = offsets.group;
  MOLDAU_ASSERT(member.can_commit());
  const retry_timer time(*cluster_, timeout_ms_);
  const std::function<bool()> has_time = [&time] { return !time.is_over(); };
  if (!uses_new_protocol_) {
    const result<void> added = co_await add_group(member.group_id, has_time);
    if (!added) co_return classified(added);
  }
  const std::string purpose = fmt::format("commit offsets of group '{}'", member.group_id);
  exchange how{.purpose = purpose, .group = &member.group_id, .is_wanted = has_time};
  const auto ask = [&](peer::connection& to) -> rt::task<result<errc>> {
    txn_offset_commit_request request{.transactional_id = id_,
                                      .group_id = member.group_id,
                                      .producer_id = identity_.id,
                                      .producer_epoch = identity_.epoch,
                                      .generation_id_or_member_epoch = member.generation,
                                      .member_id = member.member_id};
    if (member.instance_id && member.generation >= 0) request.group_instance_id = *member.instance_id;
    for (const auto& [partition, value] : offsets.offsets) {
      topic_entry(request.topics, partition.topic)
          .partitions.push_back({.partition_index = partition.partition,
                                 .committed_offset = value.offset,
                                 .committed_leader_epoch = value.leader_epoch,
                                 .committed_metadata = value.metadata});
    }
    may_be_open_ = true;
    const peer::call_options versions = uses_new_protocol_ ? new_commit_versions : old_protocol_versions;
    MOLDAU_CO_TRY_ASSIGN(const auto response,
                         co_await to.call<txn_offset_commit_response>(std::move(request), versions));
    errc worst = errc::none;
    std::size_t taken = 0;
    for (const auto& topic : response->topics) {
      for (const auto& one : topic.partitions) {
        keep_worst(worst, one.error_code);
        if (one.error_code == errc::none) ++taken;
      }
    }
    if (worst == errc::none && taken != offsets.offsets.size()) {
      co_return fail(errc::malformed, "the response leaves a partition out");
    }
    co_return worst;
  };
  const result<void> done = co_await call(how, ask);
  is_epoch_spoiled_ = is_epoch_spoiled_ || how.is_in_doubt;
  co_return classified(done);
}

rt::task<transaction_result<>> transaction_session::end(bool commit) {
  if (!may_be_open_) co_return transaction_result<>();
  exchange how{.purpose = commit ? "commit the transaction" : "abort the transaction"};
  const auto ask = [&](peer::connection& to) -> rt::task<result<errc>> {
    end_txn_request request{
        .transactional_id = id_, .producer_id = identity_.id, .producer_epoch = identity_.epoch, .committed = commit};
    const peer::call_options versions = uses_new_protocol_ ? new_protocol_versions : old_protocol_versions;
    MOLDAU_CO_TRY_ASSIGN(const auto response, co_await to.call<end_txn_response>(std::move(request), versions));
    if (response->error_code == errc::none && uses_new_protocol_) {
      if (response->producer_id == no_producer_id) co_return fail(errc::malformed, "the response has no producer id");
      identity_ = {response->producer_id, response->producer_epoch};
    }
    co_return response->error_code == errc::invalid_producer_epoch ? errc::producer_fenced : response->error_code;
  };
  result<void> done = co_await call(how, ask);
  // KAFKA-17754: in the old protocol, a try that is still under way would end the next transaction.
  is_epoch_spoiled_ = is_epoch_spoiled_ || how.is_in_doubt;
  const errc code = done ? errc::none : done.error().code;
  const bool had_nothing_to_abort = !commit && !uses_new_protocol_ && !is_open_ && code == errc::invalid_txn_state;
  if (done || had_nothing_to_abort) {
    forget_transaction();
    co_return transaction_result<>();
  }
  if (commit && how.is_in_doubt) {
    done.error().message += "; an earlier try may have committed it";
    co_return failure_with(done.error(), recovery::give_up, true);
  }
  const bool can_abort = commit && (code == errc::transaction_abortable || code == errc::invalid_txn_state);
  if (can_abort) done.error().message += "; it may have exceeded transaction.timeout.ms";
  co_return failure_with(done.error(), can_abort ? recovery::abort : recovery::give_up);
}

void transaction_session::forget_transaction() {
  may_be_open_ = is_open_ = false;
  // EndTxn has raised the epoch.
  if (uses_new_protocol_) is_epoch_spoiled_ = false;
  const rt::duration age = cluster_->world().now() - protocol_checked_at_;
  needs_preparing_ = is_epoch_spoiled_ || age >= wait_time(cluster_->options().metadata_max_age_ms);
}

}  // namespace moldau::client
