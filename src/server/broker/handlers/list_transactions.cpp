#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/wire/protocol/list_transactions_request.hpp"
#include "core/wire/protocol/list_transactions_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/transactions/transaction_service.hpp"
#include "server/coord/regex.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::list_transactions_request;
using wire::protocol::list_transactions_response;

struct listed_transaction {
  std::string transactional_id;
  producer_id producer;
  coord::transaction_state state;
};

/// Empty sets take everything.
struct transaction_filter {
  std::set<std::string_view> states;
  std::set<producer_id> producers;
  std::optional<std::int64_t> started_before_ms;

  [[nodiscard]] bool takes(const coord::transaction_metadata& one) const {
    return (states.empty() || states.contains(coord::state_name(one.state))) &&
           (producers.empty() || producers.contains(one.producer.id)) &&
           (!started_before_ms || one.started_ms < *started_before_ms);
  }
};

bool is_transaction_state_name(std::string_view name) {
  for (int state = 0; state <= static_cast<int>(coord::transaction_state::complete_abort); ++state) {
    if (name == coord::state_name(static_cast<coord::transaction_state>(state))) return true;
  }
  // Kafka has these two in memory only.
  return name == "Dead" || name == "PrepareEpochFence";
}

rt::task<result<void>> list_transactions_of(shard& there, const transaction_filter& wanted,
                                            std::vector<listed_transaction>& into) {
  MOLDAU_CO_TRY_ASSIGN(const auto coordinators, there.transactions().all());
  for (const auto* coordinator : coordinators) {
    coordinator->for_each([&](const std::string& id, const coord::transaction_metadata& one) {
      if (wanted.takes(one)) into.push_back({id, one.producer.id, one.state});
    });
  }
  co_return result<void>{};
}

rt::task<list_transactions_response> answer_list_transactions(shard& at, request& what,
                                                              const list_transactions_request& message) {
  list_transactions_response out;
  std::optional<coord::regex> pattern;
  if (const std::string_view text = message.transactional_id_pattern.value_or(""); !text.empty()) {
    auto compiled = coord::regex::compile(text);
    if (!compiled) {
      out.error_code = errc::invalid_regular_expression;
      co_return out;
    }
    pattern.emplace(*std::move(compiled));
  }
  transaction_filter wanted;
  wanted.states.insert(message.state_filters.begin(), message.state_filters.end());
  wanted.producers.insert(message.producer_id_filters.begin(), message.producer_id_filters.end());
  if (message.duration_filter >= 0) wanted.started_before_ms = at.world().wall_ms() - message.duration_filter;
  std::vector<listed_transaction> all;
  for (unsigned core = 0; core < at.world().core_count(); ++core) {
    const auto done =
        co_await at.world().call_on(core, [&] { return list_transactions_of(at.on_core(core), wanted, all); });
    if (!done) {
      out.error_code = done.error().code;
      co_return out;
    }
  }
  for (const std::string_view name : wanted.states) {
    if (!is_transaction_state_name(name)) out.unknown_state_filters.push_back(name);
  }
  for (const listed_transaction& one : all) {
    if (pattern && !pattern->matches(one.transactional_id)) continue;
    if (!authorize(at, what, privileges::describe_transaction, one.transactional_id, audit::no)) continue;
    out.transaction_states.push_back({.transactional_id = what.arena.store(std::string_view(one.transactional_id)),
                                      .producer_id = one.producer,
                                      .transaction_state = coord::state_name(one.state)});
  }
  co_return out;
}

}  // namespace

rt::task<answer> list_transactions(shard& at, request& what) {
  return serve<list_transactions_request>(at, what, answer_list_transactions);
}

}  // namespace moldau::broker
