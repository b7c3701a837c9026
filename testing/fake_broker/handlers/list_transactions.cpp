#include "core/wire/protocol/list_transactions_request.hpp"
#include "core/wire/protocol/list_transactions_response.hpp"
#include "testing/fake_broker/apis.hpp"

#include <algorithm>
#include <array>

namespace moldau::testing::fake {

using wire::protocol::list_transactions_request;
using wire::protocol::list_transactions_response;

outcome handle_list_transactions(call& what) {
  return serve<list_transactions_request, list_transactions_response>(
      what, [&](const list_transactions_request& asked, list_transactions_response& out) {
        out.error_code = what.judge([] { return errc::none; });
        if (out.error_code != errc::none) return done;
        constexpr std::array<std::string_view, 8> states{"Empty",        "Ongoing",          "PrepareCommit",
                                                         "PrepareAbort", "CompleteCommit",   "CompleteAbort",
                                                         "Dead",         "PrepareEpochFence"};
        for (const std::string_view state : asked.state_filters) {
          if (std::ranges::find(states, state) == states.end()) out.unknown_state_filters.push_back(state);
        }
        const auto passes = [](const auto& filter, const auto& value) {
          return filter.empty() || std::ranges::find(filter, value) != filter.end();
        };
        for (const auto& [id, of] : what.in.transactions.entries()) {
          if (what.in.coordinator_of(id) != what.on.id) continue;
          if (!passes(asked.state_filters, of.state_name()) || !passes(asked.producer_id_filters, of.producer.id))
            continue;
          if (asked.duration_filter >= 0 && what.in.world.wall_ms() - of.start_time_ms <= asked.duration_filter)
            continue;
          out.transaction_states.push_back(
              {.transactional_id = id, .producer_id = of.producer.id, .transaction_state = of.state_name()});
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
