#include "server/broker/transactions/transaction_calls.hpp"

#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/transactions/transaction_service.hpp"
#include "server/coord/utf16.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {
namespace {

/// Runs `act(service, partition)`, a task of `result<Result>`, on the core of the id's coordinator.
template <typename Result, typename Act>
rt::task<result<Result>> on_transaction_core(shard& at, std::string_view transactional_id, Act act) {
  if (transactional_id.empty()) co_return fail(errc::invalid_request);
  const auto place = place_of_transaction(at, transactional_id);
  if (!place) co_return fail(errc::not_coordinator);
  const unsigned core = at.core_of(*place);
  co_return co_await at.world().call_on(core, [&] { return act(at.on_core(core).transactions(), place->partition); });
}

template <typename Result, typename Request>
using transaction_method = void (coord::transaction_coordinator::*)(const Request&, coord::instant,
                                                                    coord::reply<Result>);

template <typename Result, typename Request>
rt::task<result<Result>> call_transaction_method(transaction_service& service, partition_id partition,
                                                 const Request& request, transaction_method<Result, Request> method) {
  return service.call<Result>(
      partition,
      [&request, method](coord::transaction_coordinator& coordinator, coord::instant now, coord::reply<Result> reply) {
        (coordinator.*method)(request, now, std::move(reply));
      },
      [] {});
}

template <typename Result, typename Request>
rt::task<result<Result>> ask_transaction_coordinator(shard& at, const Request& request,
                                                     transaction_method<Result, Request> method) {
  return on_transaction_core<Result>(at, request.transactional_id,
                                     [&request, method](transaction_service& service, partition_id partition) {
                                       return call_transaction_method<Result>(service, partition, request, method);
                                     });
}

/// The same for a request that may need a new producer id.
template <typename Request>
rt::task<coord::producer_result> ask_with_producer_id(shard& at, Request request,
                                                      transaction_method<coord::producer_result, Request> method) {
  const auto attempt = [&](transaction_service& service,
                           partition_id partition) -> rt::task<result<coord::producer_result>> {
    for (;;) {
      auto done = co_await call_transaction_method<coord::producer_result>(service, partition, request, method);
      if (!done || done->error != errc::would_block) co_return done;
      MOLDAU_CO_TRY(co_await service.reserve_producer_id());
    }
  };
  const auto done = co_await on_transaction_core<coord::producer_result>(at, request.transactional_id, attempt);
  co_return done ? *done : coord::producer_result{.error = done.error().code, .producer = {}};
}

}  // namespace

std::optional<topic_id_partition> place_of_transaction(shard& at, std::string_view transactional_id) {
  const topic_view* topic = at.find_topic(transaction_state_topic);
  if (topic == nullptr || topic->partitions <= 0) return std::nullopt;
  return topic_id_partition{topic->id, partition_id(coord::partition_of_key(transactional_id, topic->partitions))};
}

const metadata::partition* find_in_metadata(const shard& at, std::string_view topic, partition_id partition) {
  const metadata::topic* known = at.image().find_topic(topic);
  return known == nullptr ? nullptr : known->find(partition);
}

rt::task<coord::producer_result> init_transactional_producer(shard& at, coord::init_producer_request request) {
  return ask_with_producer_id(at, request, &coord::transaction_coordinator::init_producer);
}

rt::task<coord::producer_result> end_transaction(shard& at, coord::end_transaction_request request) {
  return ask_with_producer_id(at, request, &coord::transaction_coordinator::end);
}

rt::task<errc> add_to_transaction(shard& at, coord::add_partitions_request request) {
  const auto done =
      co_await ask_transaction_coordinator<errc>(at, request, &coord::transaction_coordinator::add_partitions);
  co_return done ? *done : done.error().code;
}

rt::task<std::vector<errc>> verify_in_transaction(shard& at, coord::add_partitions_request request) {
  auto done = co_await ask_transaction_coordinator<std::vector<errc>>(
      at, request, &coord::transaction_coordinator::verify_partitions);
  if (!done) co_return std::vector<errc>(request.partitions.size(), done.error().code);
  co_return *std::move(done);
}

rt::task<result<coord::transaction_metadata>> find_transaction(shard& at, std::string_view transactional_id) {
  return on_transaction_core<coord::transaction_metadata>(
      at, transactional_id, [transactional_id](transaction_service& service, partition_id partition) {
        return service.describe(partition, transactional_id);
      });
}

}  // namespace moldau::broker
