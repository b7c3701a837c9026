#include "server/broker/transactions/transaction_service.hpp"

#include "server/broker/control_plane.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/transactions/transaction_calls.hpp"
#include "server/broker/wiring/producer_id_range.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

transaction_service::transaction_service(shard& at)
    : host_of(at, {.topic = transaction_state_topic,
                   .log_name = "transactions",
                   .load_buffer_property = "transaction.state.log.load.buffer.size"}),
      metrics_(at.owner().registry()),
      markers_(at, metrics_),
      verifier_(at, metrics_),
      late_(at, *metrics_.late_partitions),
      close_verifier_([this] { verifier_.close(); }) {
  at.on_stop(close_verifier_);
}

std::unique_ptr<coord::coordinator> transaction_service::make_coordinator(partition_id partition,
                                                                          coord::runtime::appender appender) {
  const config::broker_config& config = shard_.config();
  const std::weak_ptr<slot> own = slots_.at(partition);
  coord::transaction_options settings{
      .timeout_max_ms = config.int32("transaction.max.timeout.ms"),
      .timeout_check_interval_ms = config.int32("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
      .id_expiration_ms = config.int32("transactional.id.expiration.ms"),
      .expiration_check_interval_ms = config.int32("transaction.remove.expired.transaction.cleanup.interval.ms"),
      .marker_wait_ms = config.int32("add.partitions.to.txn.retry.backoff.max.ms"),
      .feature_level = [this] { return shard_.image().feature_level("transaction.version"); },
      .take_producer_id = [this] { return take_producer_id(); },
      .write_markers = [this, own, partition](const std::string& id, const coord::transaction_metadata& prepared,
                                              offset record) { send_markers(own, partition, id, prepared, record); },
      .on_event = [this](coord::transaction_event event) { count(event); },
      .on_open_changed = [this](std::int64_t change) { metrics_.open->add(static_cast<double>(change)); }};
  return std::make_unique<coord::transaction_coordinator>(std::move(settings), std::move(appender),
                                                          world_.log().named("transactions"));
}

void transaction_service::count(coord::transaction_event event) {
  switch (event) {
    case coord::transaction_event::committed:
      return metrics_.committed->add();
    case coord::transaction_event::aborted:
      return metrics_.aborted->add();
    case coord::transaction_event::timed_out:
      return metrics_.timed_out->add();
  }
}

void transaction_service::send_markers(const std::weak_ptr<slot>& from, partition_id partition,
                                       const std::string& transactional_id, const coord::transaction_metadata& prepared,
                                       offset decision) {
  markers_.send({.transactional_id = transactional_id,
                 .marker = {.producer = prepared.producer,
                            .commit = prepared.commits(),
                            .protocol = prepared.protocol,
                            .decision = decision},
                 .coordinator_partition = partition,
                 .coordinator_epoch = [from]() -> std::optional<leader_epoch> {
                   const auto one = from.lock();
                   if (one == nullptr || one->closing || !one->partition->leads()) return std::nullopt;
                   return one->partition->epoch();
                 },
                 .on_written =
                     [this, from, transactional_id] {
                       const auto one = from.lock();
                       coordinator_in(*one).markers_written(transactional_id, now());
                       drive(*one);
                     }},
                prepared.partitions);
}

std::optional<producer_id> transaction_service::take_producer_id() {
  std::optional<producer_id> out;
  if (!spare_ids_.empty()) {
    out = spare_ids_.front();
    spare_ids_.erase(spare_ids_.begin());
  } else if (reserving_.running() == 0) {
    // An abort by timeout has no request that could wait for the id.
    reserving_.spawn(reserve_in_background());
  }
  return out;
}

rt::task<void> transaction_service::reserve_in_background() {
  // After an error, the next miss tries again.
  static_cast<void>(co_await reserve_producer_id());
}

rt::task<result<void>> transaction_service::reserve_producer_id() {
  if (!spare_ids_.empty()) co_return result<void>{};
  control_plane& owner = shard_.control();
  MOLDAU_CO_TRY_ASSIGN(const producer_id id,
                       co_await world_.call_on(0, [&owner] { return broker::take_producer_id(owner); }));
  spare_ids_.push_back(id);
  co_return result<void>{};
}

rt::task<result<coord::transaction_metadata>> transaction_service::describe(partition_id partition,
                                                                            std::string_view transactional_id) {
  MOLDAU_CO_TRY_ASSIGN(const auto one, find(partition));
  const coord::transaction_metadata* known = coordinator_in(*one).find(transactional_id);
  if (known == nullptr) co_return fail(errc::transactional_id_not_found);
  co_return *known;
}

void transaction_service::on_publish() {
  refresh();
  markers_.on_publish();
  verifier_.on_publish();
  late_.start();
}

rt::task<void> transaction_service::shut_down() {
  verifier_.close();
  late_.stop();
  co_await stop();
  co_await markers_.stop();
  co_await reserving_.drained();
}

}  // namespace moldau::broker
