#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/describe_transactions_request.hpp"
#include "core/wire/protocol/describe_transactions_response.hpp"
#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "core/wire/protocol/list_transactions_request.hpp"
#include "core/wire/protocol/list_transactions_response.hpp"
#include "core/wire/protocol/write_txn_markers_request.hpp"
#include "core/wire/protocol/write_txn_markers_response.hpp"

namespace moldau::client {

using namespace wire::protocol;

namespace {

std::unexpected<error> transactional_id_error(errc code, std::string_view id) {
  return fail(code, fmt::format("transactional id '{}': {}", id, meaning(code)));
}

described_transaction description_of(const describe_transactions_response::transaction_state_data& told) {
  described_transaction out{.id = std::string(told.transactional_id),
                            .producer = told.producer_id,
                            .epoch = told.producer_epoch,
                            .state = std::string(told.transaction_state),
                            .timeout_ms = told.transaction_timeout_ms};
  if (told.transaction_start_time_ms >= 0) out.start_time_ms = told.transaction_start_time_ms;
  for (const auto& topic : told.topics) {
    for (const partition_id partition : topic.partitions)
      out.partitions.push_back({std::string(topic.topic), partition});
  }
  std::ranges::sort(out.partitions);
  return out;
}

rt::task<result<outcomes<topic_partition, bool>>> write_abort_marker(peer::connection& to, open_transaction which) {
  write_txn_markers_request request;
  auto& marker = request.markers.emplace_back();
  marker.producer_id = which.producer;
  marker.producer_epoch = which.epoch;
  marker.transaction_result = false;
  // As kafka-transactions does for a producer without any marker.
  marker.coordinator_epoch = std::max(which.coordinator_epoch, 0);
  topic_entry(marker.topics, which.partition.topic).partition_indexes.push_back(which.partition.partition);
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await to.call<write_txn_markers_response>(std::move(request)));
  outcomes<topic_partition, bool> out;
  for (const auto& of_producer : response->markers) {
    for (const auto& topic : of_producer.topics) {
      for (const auto& one : topic.partitions) {
        const topic_partition place{std::string(topic.name), one.partition_index};
        out[place] = true;
        if (one.error_code != errc::none) out[place] = std::unexpected(partition_error(one.error_code, place));
      }
    }
  }
  co_return out;
}

}  // namespace

rt::task<result<std::vector<listed_transaction>>> admin::impl::list_transactions(call_token call,
                                                                                 transaction_filter only) {
  const auto self = shared_from_this();
  MOLDAU_CO_TRY(co_await learn_brokers(call));
  list_transactions_request request{.state_filters = {only.states.begin(), only.states.end()},
                                    .producer_id_filters = only.producers,
                                    .duration_filter = only.longer_than_ms.value_or(-1)};
  if (only.id_pattern) request.transactional_id_pattern = *only.id_pattern;
  // An older version would leave the filter out, and list too much.
  const peer::call_options versions{.version_min =
                                        static_cast<std::int16_t>(only.id_pattern ? 2 : (only.longer_than_ms ? 1 : 0))};
  const asking<list_transactions_response> ask = [&](peer::connection& to) {
    return to.call<list_transactions_response>(request, versions);
  };
  outcomes<broker_id> asked;
  for (const auto& node : cluster_->view().nodes()) asked[node.first] = {};
  std::vector<listed_transaction> out;
  co_await for_each_concurrently(asked, [&](const auto& entry) -> rt::task<void> {
    const broker_id id = entry.first;
    const auto response = co_await ask_broker<list_transactions_response>(
        call, id, ask, [](const auto& reply) { return reply->error_code; });
    if (!response) {
      asked[id] = std::unexpected(response.error());
    } else if (const errc code = (*response)->error_code; code != errc::none) {
      asked[id] = fail(code, fmt::format("broker {} can't list transactions: {}", id.value(), meaning(code)));
    } else if (!(*response)->unknown_state_filters.empty()) {
      asked[id] = fail(errc::invalid_argument, fmt::format("there is no transaction state '{}'",
                                                           fmt::join((*response)->unknown_state_filters, "', '")));
    } else {
      for (const auto& one : (*response)->transaction_states) {
        out.push_back({std::string(one.transactional_id), one.producer_id, std::string(one.transaction_state), id});
      }
    }
  });
  MOLDAU_CO_TRY(first_failure(asked));
  std::ranges::sort(out, {}, &listed_transaction::id);
  co_return out;
}

rt::task<result<outcomes<std::string, described_transaction>>> admin::impl::describe_transactions(
    call_token call, std::vector<std::string> ids) {
  const auto self = shared_from_this();
  outcomes<std::string, described_transaction> out;
  const std::set<std::string> distinct(ids.begin(), ids.end());
  co_await for_each_concurrently(distinct, [&](const std::string& id) -> rt::task<void> {
    describe_transactions_request request;
    request.transactional_ids.push_back(id);
    const auto code_of = [](const auto& reply) {
      return reply->transaction_states.empty() ? errc::malformed : reply->transaction_states.front().error_code;
    };
    const auto response = co_await ask_coordinator<describe_transactions_response>(
        call, id, plainly<describe_transactions_response>(request), code_of, coordinator_type::transaction);
    if (!response) {
      out[id] = std::unexpected(response.error());
    } else if (const errc code = code_of(*response); code != errc::none) {
      out[id] = transactional_id_error(code, id);
    } else {
      out[id] = description_of((*response)->transaction_states.front());
      out[id]->coordinator = cluster_->coordinator_id(id, coordinator_type::transaction);
    }
  });
  co_return out;
}

rt::task<result<outcomes<std::string, fenced_producer>>> admin::impl::fence_producers(call_token call,
                                                                                      std::vector<std::string> ids) {
  const auto self = shared_from_this();
  outcomes<std::string, fenced_producer> out;
  const std::set<std::string> distinct(ids.begin(), ids.end());
  // No transaction runs under this timeout, but Kafka's coordinator limits its own write by it.
  const auto timeout_ms = static_cast<std::int32_t>(std::min<std::int64_t>(options_.request_timeout_ms, 30'000));
  co_await for_each_concurrently(distinct, [&](const std::string& id) -> rt::task<void> {
    const init_producer_id_request request{.transactional_id = id, .transaction_timeout_ms = timeout_ms};
    // CONCURRENT_TRANSACTIONS is retried, so success means that the open transaction has ended.
    const auto response = co_await ask_coordinator<init_producer_id_response>(
        call, id, plainly<init_producer_id_response>(request), [](const auto& reply) { return reply->error_code; },
        coordinator_type::transaction);
    if (!response) {
      out[id] = std::unexpected(response.error());
    } else if ((*response)->error_code != errc::none) {
      out[id] = transactional_id_error((*response)->error_code, id);
    } else {
      out[id] = fenced_producer{(*response)->producer_id, (*response)->producer_epoch};
    }
  });
  co_return out;
}

rt::task<result<std::vector<open_transaction>>> admin::impl::open_transactions(
    call_token call, std::vector<topic_partition> partitions) {
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await describe_producers(call, std::move(partitions)));
  MOLDAU_CO_TRY(first_failure(described));
  std::vector<open_transaction> out;
  for (const auto& [partition, producers] : described) {
    for (const producer_state& one : *producers) {
      if (!one.transaction_start) continue;
      out.push_back({.partition = partition,
                     .producer = one.id,
                     .epoch = producer_epoch(static_cast<std::int16_t>(one.epoch)),
                     .coordinator_epoch = one.coordinator_epoch,
                     .start_offset = *one.transaction_start,
                     .last_timestamp_ms = one.last_timestamp_ms});
    }
  }
  co_return out;
}

rt::task<result<std::vector<open_transaction>>> admin::impl::find_hanging_transactions(call_token call,
                                                                                       hanging_search where) {
  const auto self = shared_from_this();
  if (where.topics.empty()) {
    MOLDAU_CO_TRY_ASSIGN(where.topics, co_await cluster_->refresh_all());
  }
  std::vector<topic_partition> partitions;
  for (const std::string& name : where.topics) {
    MOLDAU_CO_TRY_ASSIGN(const topic_view* topic, co_await cluster_->topic(name, false, options_.api_timeout_ms));
    for (const auto& entry : topic->partitions) {
      if (!where.partition || *where.partition == entry.first) partitions.push_back({name, entry.first});
    }
  }
  if (where.partition && partitions.empty()) {
    co_return fail(errc::unknown_topic_or_partition, fmt::format("there is no partition {}", where.partition->value()));
  }
  MOLDAU_CO_TRY_ASSIGN(std::vector<open_transaction> suspects, co_await open_transactions(call, std::move(partitions)));
  // Producers choose their timestamps, so one in the future says nothing about how long the transaction has been idle.
  const std::int64_t now_ms = runtime_.world().wall_ms();
  std::erase_if(suspects, [&](const open_transaction& one) {
    return one.last_timestamp_ms <= now_ms && one.last_timestamp_ms > now_ms - where.idle_ms;
  });
  if (suspects.empty()) co_return suspects;

  transaction_filter of_suspects;
  for (const open_transaction& one : suspects) of_suspects.producers.push_back(one.producer);
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await list_transactions(call, std::move(of_suspects)));
  std::vector<std::string> ids;
  for (const listed_transaction& one : listed) ids.push_back(one.id);
  MOLDAU_CO_TRY_ASSIGN(const auto described, co_await describe_transactions(call, std::move(ids)));
  for (const auto& [id, known] : described) {
    if (!known && known.error().code == errc::transactional_id_not_found) continue;
    if (!known) co_return std::unexpected(known.error());
    const described_transaction& tracked = *known;
    std::erase_if(suspects, [&](const open_transaction& one) {
      return one.producer == tracked.producer && std::ranges::binary_search(tracked.partitions, one.partition);
    });
  }

  // A transaction that has ended since the first look isn't at its coordinator any more either.
  std::vector<topic_partition> again;
  for (const open_transaction& one : suspects) again.push_back(one.partition);
  MOLDAU_CO_TRY_ASSIGN(const auto still_open, co_await open_transactions(call, std::move(again)));
  std::erase_if(suspects, [&](const open_transaction& one) {
    return std::ranges::none_of(still_open, [&](const open_transaction& now) {
      return now.partition == one.partition && now.producer == one.producer && now.start_offset == one.start_offset;
    });
  });
  co_return suspects;
}

rt::task<result<void>> admin::impl::abort_transaction(call_token call, open_transaction which) {
  const auto self = shared_from_this();
  std::map<topic_partition, bool> target;
  target[which.partition] = true;
  const leader_question<bool, bool> ask = [&which](peer::connection& to, const auto&) {
    return write_abort_marker(to, which);
  };
  co_return first_failure(co_await ask_leaders<bool, bool>(cluster_, std::move(target), ask, call));
}

async<std::vector<listed_transaction>> admin::list_transactions(transaction_filter only) {
  return impl_->home().start<std::vector<listed_transaction>>([self = impl_, only = std::move(only)](call_token call) {
    return self->list_transactions(std::move(call), only);
  });
}

async<outcomes<std::string, described_transaction>> admin::describe_transactions(std::vector<std::string> ids) {
  return impl_->home().start<outcomes<std::string, described_transaction>>(
      [self = impl_, ids = std::move(ids)](call_token call) {
        return self->describe_transactions(std::move(call), ids);
      });
}

async<outcomes<std::string, fenced_producer>> admin::fence_producers(std::vector<std::string> ids) {
  return impl_->home().start<outcomes<std::string, fenced_producer>>(
      [self = impl_, ids = std::move(ids)](call_token call) { return self->fence_producers(std::move(call), ids); });
}

async<std::vector<open_transaction>> admin::find_hanging_transactions(hanging_search where) {
  return impl_->home().start<std::vector<open_transaction>>([self = impl_, where = std::move(where)](call_token call) {
    return self->find_hanging_transactions(std::move(call), where);
  });
}

async<void> admin::abort_transaction(open_transaction which) {
  return impl_->home().start<void>([self = impl_, which = std::move(which)](call_token call) {
    return self->abort_transaction(std::move(call), which);
  });
}

}  // namespace moldau::client
