// InitProducerId, AddPartitionsToTxn and EndTxn.
#include <algorithm>
#include <limits>

#include "server/coord/transaction_coordinator.hpp"

namespace moldau::coord {
namespace {

/// Room for the batch's header, and for the fields that a Prepare record has beyond an Ongoing one.
constexpr std::size_t prepare_headroom_bytes = 160;

bool is_valid_transactional_id(std::string_view id) {
  return !id.empty() && id.size() <= static_cast<std::size_t>(std::numeric_limits<std::int16_t>::max());
}

errc check_producer(const transaction_metadata* known, transaction_writer producer) {
  if (known == nullptr || known->producer.id != producer.id) return errc::invalid_producer_id_mapping;
  // No producer was ever given the epoch above the last.
  if (known->producer.epoch != producer.epoch || producer.epoch > last_client_epoch) return errc::producer_fenced;
  return errc::none;
}

/// Whether the coordinator's epoch is the one that an EndTxn of `producer` leads to in the new protocol.
bool was_raised_from(const transaction_metadata& known, transaction_writer producer) {
  if (known.producer.id == producer.id) return known.producer.epoch.value() == producer.epoch.value() + 1;
  return known.previous_id == producer.id && producer.epoch == last_client_epoch &&
         known.producer.epoch == producer_epoch(0);
}

producer_result refused_with(errc error) {
  return {.error = error, .producer = {}};
}

}  // namespace

void transaction_coordinator::init_producer(const init_producer_request& request, instant now,
                                            reply<producer_result> done) {
  set_time(now);
  if (!is_valid_transactional_id(request.transactional_id)) return done(refused_with(errc::invalid_request));
  if (request.timeout_ms <= 0 || request.timeout_ms > options_.timeout_max_ms) {
    return done(refused_with(errc::invalid_transaction_timeout));
  }
  entry* known = entry_of(request.transactional_id);
  if (known != nullptr && known->metadata.is_prepared()) {
    return park(request.transactional_id, *known, [this, request, done = std::move(done)](errc error) mutable {
      if (error != errc::none) return done(refused_with(error));
      init_producer(request, now_, std::move(done));
    });
  }
  if (known != nullptr && request.current.is_set() && request.current != known->metadata.producer) {
    if (request.current != known->raised_from)
      return respond(known, refused_with(errc::producer_fenced), std::move(done));
    // A retry gets the current epoch, unless the last marker has taken it.
    if (known->metadata.producer.epoch <= last_client_epoch) {
      return respond(known, {.producer = known->metadata.producer}, std::move(done));
    }
  }
  if (known != nullptr && known->metadata.state == transaction_state::ongoing) {
    const producer_id aborted = known->metadata.producer.id;
    const errc error = abort_and_fence(request.transactional_id, *known);
    if (error != errc::none) return respond(known, refused_with(error), std::move(done));
    // The predecessor of a new instance must not pass as a retry.
    known->raised_from = request.current;
    return when_committed(known, [aborted, done = std::move(done)](errc why) mutable {
      producer_result out = refused_with(why == errc::none ? errc::concurrent_transactions : why);
      out.aborted = aborted;
      done(out);
    });
  }
  const producer_result raised = raise_epoch(request, known);
  if (raised.error != errc::none) return done(raised);
  known = entry_of(request.transactional_id);
  known->raised_from = request.current;
  respond(known, raised, std::move(done));
}

producer_result transaction_coordinator::raise_epoch(const init_producer_request& request, const entry* known) {
  transaction_metadata next;
  next.timeout_ms = request.timeout_ms;
  if (known != nullptr && known->metadata.producer.epoch < last_client_epoch) {
    next.producer = {known->metadata.producer.id, known->metadata.producer.epoch + 1};
  } else {
    const auto fresh = options_.take_producer_id();
    if (!fresh) return refused_with(errc::would_block);
    next.producer = {*fresh, producer_epoch(0)};
    if (known != nullptr) next.previous_id = known->metadata.producer.id;
  }
  const transaction_writer producer = next.producer;
  const errc error = store(request.transactional_id, std::move(next));
  return error == errc::none ? producer_result{.producer = producer} : refused_with(error);
}

void transaction_coordinator::add_partitions(const add_partitions_request& request, instant now, reply<errc> done) {
  set_time(now);
  if (!is_valid_transactional_id(request.transactional_id)) return done(errc::invalid_request);
  entry* known = entry_of(request.transactional_id);
  // Before the producer is checked: EndTxn may have given it an id that only the Complete record will hold.
  if (known != nullptr && known->metadata.is_prepared()) {
    return park(request.transactional_id, *known, [this, request, done = std::move(done)](errc error) mutable {
      if (error != errc::none) return done(error);
      add_partitions(request, now_, std::move(done));
    });
  }
  if (const errc wrong = check_producer(find(request.transactional_id), request.producer); wrong != errc::none) {
    return respond(known, wrong, std::move(done));
  }
  const bool begins = known->metadata.state != transaction_state::ongoing;
  const auto is_added = [&](const topic_partition& one) { return known->metadata.partitions.contains(one); };
  if (!begins && std::ranges::all_of(request.partitions, is_added)) return respond(known, errc::none, std::move(done));

  transaction_metadata next = known->metadata;
  if (begins) {
    next.state = transaction_state::ongoing;
    next.started_ms = now.wall_ms;
    next.previous_id = no_producer_id;
    next.partitions.clear();
  }
  next.protocol = request.protocol;
  next.partitions.insert(request.partitions.begin(), request.partitions.end());
  // A transaction whose Prepare record doesn't fit into a batch could never end.
  const std::size_t size =
      request.transactional_id.size() + encode_transaction_value(next, options_.feature_level()).size();
  if (size + prepare_headroom_bytes > runtime_.write_bytes_max()) {
    log_.warn(
        "the transaction of {:?} can't have {} partitions: its record would exceed max.message.bytes of the "
        "transaction log",
        request.transactional_id, next.partitions.size());
    return done(errc::unknown_server_error);
  }
  const errc error = store(request.transactional_id, std::move(next));
  if (error == errc::none) known->raised_from = {};
  respond(known, error, std::move(done));
}

void transaction_coordinator::verify_partitions(const add_partitions_request& request, instant now,
                                                reply<std::vector<errc>> done) {
  set_time(now);
  const transaction_metadata* known = find(request.transactional_id);
  errc whole = is_valid_transactional_id(request.transactional_id) ? check_producer(known, request.producer)
                                                                   : errc::invalid_request;
  if (whole == errc::none && known->is_prepared()) whole = errc::concurrent_transactions;
  std::vector<errc> codes(request.partitions.size(), whole);
  for (std::size_t i = 0; whole == errc::none && i < codes.size(); ++i) {
    const bool is_added =
        known->state == transaction_state::ongoing && known->partitions.contains(request.partitions[i]);
    if (!is_added) codes[i] = errc::transaction_abortable;
  }
  when_committed(entry_of(request.transactional_id),
                 [codes = std::move(codes), done = std::move(done)](errc why) mutable {
                   if (why != errc::none) std::ranges::fill(codes, why);
                   done(std::move(codes));
                 });
}

void transaction_coordinator::end(const end_transaction_request& request, instant now, reply<producer_result> done) {
  set_time(now);
  if (!is_valid_transactional_id(request.transactional_id)) return done(refused_with(errc::invalid_request));
  entry* known = entry_of(request.transactional_id);
  if (known == nullptr) return respond(known, refused_with(errc::invalid_producer_id_mapping), std::move(done));
  // The old protocol's EndTxn is never parked: it would end the transaction that begins in the meantime.
  if (request.protocol < epoch_bump_protocol)
    return respond(known, end_in_old_protocol(request, *known), std::move(done));
  if (known->metadata.is_prepared()) {
    return park(request.transactional_id, *known, [this, request, done = std::move(done)](errc error) mutable {
      if (error != errc::none) return done(refused_with(error));
      end(request, now_, std::move(done));
    });
  }
  respond(known, end_in_new_protocol(request, *known), std::move(done));
}

producer_result transaction_coordinator::end_in_old_protocol(const end_transaction_request& request, entry& of) {
  const transaction_metadata& known = of.metadata;
  if (const errc wrong = check_producer(&known, request.producer); wrong != errc::none) return refused_with(wrong);
  if (known.state == transaction_state::ongoing) {
    const errc error = prepare(request.transactional_id, of, request.commit, request.protocol, epoch_change::keep);
    if (error != errc::none) return refused_with(error);
  } else if (known.state == transaction_state::empty || known.commits() != request.commit) {
    return refused_with(errc::invalid_txn_state);
  } else if (known.is_prepared()) {
    return refused_with(errc::concurrent_transactions);
  }
  return {.producer = known.producer};
}

producer_result transaction_coordinator::end_in_new_protocol(const end_transaction_request& request, entry& of) {
  const transaction_metadata& known = of.metadata;
  if (known.is_complete() && was_raised_from(known, request.producer) && known.producer.epoch <= last_client_epoch) {
    if (known.commits() != request.commit) return refused_with(errc::invalid_txn_state);
    return {.producer = known.producer};
  }
  if (const errc wrong = check_producer(&known, request.producer); wrong != errc::none) return refused_with(wrong);
  // A producer may abort without knowing whether its first batch has begun a transaction.
  if (request.commit && known.state != transaction_state::ongoing) return refused_with(errc::invalid_txn_state);
  const errc error = prepare(request.transactional_id, of, request.commit, request.protocol, epoch_change::raise);
  return error == errc::none ? producer_result{.producer = known.successor()} : refused_with(error);
}

}  // namespace moldau::coord
