#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/auditing/events.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/reports/user_meters.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/transactions/transaction_calls.hpp"
#include "server/broker/wiring/producer_id_range.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::init_producer_id_request;
using wire::protocol::init_producer_id_response;

constexpr std::int16_t init_producer_fenced_since = 4;

void audit_abort(shard& at, const request& what, std::string_view transactional_id,
                 const coord::producer_result& done) {
  namespace audit = security::audit;
  const auto how = done.error == errc::concurrent_transactions ? audit::outcome::success : audit::outcome::unknown;
  audit_request(at, what, audit::event_kind::change, how, [&](audit::json_line& line) {
    line.text("action", "abort_transaction")
        .text("resource_type", "TransactionalId")
        .text("resource", transactional_id);
    line.number("producer_id", done.aborted.value());
  });
}

rt::task<init_producer_id_response> answer_init_producer_id(shard& at, request& what,
                                                            const init_producer_id_request& message) {
  init_producer_id_response out;
  out.producer_id = no_producer_id;
  out.producer_epoch = no_producer_epoch;
  if (message.transactional_id) {
    if (!authorize(at, what, privileges::write_transaction, *message.transactional_id)) {
      deny(out, what, privileges::write_transaction);
      co_return out;
    }
    const coord::transaction_writer current{message.producer_id, message.producer_epoch};
    if ((current.id == no_producer_id) != (current.epoch == no_producer_epoch)) {
      out.error_code = errc::invalid_request;
      co_return out;
    }
    const coord::init_producer_request wanted{*message.transactional_id, message.transaction_timeout_ms, current};
    const coord::producer_result done = co_await init_transactional_producer(at, wanted);
    if (done.aborted != no_producer_id) audit_abort(at, what, wanted.transactional_id, done);
    out.error_code = fenced_for(done.error, what.api_version >= init_producer_fenced_since);
    out.producer_id = done.producer.id;
    out.producer_epoch = done.producer.epoch;
    // A transactional id keeps its producer id, and gets later epochs.
    if (done.error == errc::none && done.producer.epoch == producer_epoch(0))
      count_for_user(at, what, user_measure::producer_ids, 1);
    co_return out;
  }
  // KIP-679: a client that may write to any topic may be idempotent.
  if (!has_privilege_anywhere(at, what, privileges::write_topic) &&
      !authorize(at, what, privileges::idempotent_write)) {
    deny(out, what, privileges::idempotent_write);
    co_return out;
  }
  control_plane& owner = at.control();
  auto id = co_await at.world().call_on(0, [&] { return take_producer_id(owner); });
  if (id) {
    out.producer_id = *id;
    out.producer_epoch = producer_epoch(0);
    count_for_user(at, what, user_measure::producer_ids, 1);
  } else {
    out.error_code = id.error().code;
  }
  co_return out;
}

}  // namespace

rt::task<answer> init_producer_id(shard& at, request& what) {
  return serve<init_producer_id_request>(at, what, answer_init_producer_id);
}

}  // namespace moldau::broker
