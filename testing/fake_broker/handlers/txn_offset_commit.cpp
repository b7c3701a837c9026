#include "core/wire/protocol/txn_offset_commit_request.hpp"
#include "core/wire/protocol/txn_offset_commit_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/transaction_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::txn_offset_commit_request;
using wire::protocol::txn_offset_commit_response;

outcome handle_txn_offset_commit(call& what) {
  return serve<txn_offset_commit_request, txn_offset_commit_response>(
      what, [&](const txn_offset_commit_request& asked, txn_offset_commit_response& out) {
        transaction_coordinator& transactions = what.in.transactions;
        const auto check = [&] {
          if (const errc code = coordinates(what, asked.group_id); code != errc::none) return code;
          const producer_identity who{asked.producer_id, asked.producer_epoch};
          const bool is_new_protocol = what.version >= 5;
          const errc code = is_new_protocol ? transactions.add_group(asked.transactional_id, who, asked.group_id)
                                            : transactions.verify_group(asked.transactional_id, who, asked.group_id);
          if (code == errc::producer_fenced) return errc::invalid_producer_epoch;
          if (code == errc::concurrent_transactions && !is_new_protocol) return errc::coordinator_load_in_progress;
          // Unlike OffsetCommit, a request without a membership passes in a group that has members.
          if (code != errc::none || (asked.generation_id_or_member_epoch < 0 && asked.member_id.empty())) return code;
          group* const of = find_group(what, asked.group_id);
          if (of == nullptr) return errc::illegal_generation;
          const errc checked = of->may_commit(std::string(asked.member_id), own(asked.group_instance_id),
                                              asked.generation_id_or_member_epoch, what.now());
          return checked == errc::rebalance_in_progress ? errc::none : checked;
        };
        // An injected error may hide a request that was carried out.
        bool is_staged = false;
        const errc of_all = what.judge([&] {
          const errc code = check();
          is_staged = code == errc::none;
          return code;
        });
        for (const auto& of : asked.topics) {
          auto& to = out.topics.emplace_back();
          to.name = of.name;
          for (const auto& one : of.partitions) {
            const topic_partition place{std::string(of.name), one.partition_index};
            const bool is_known = what.in.find(place) != nullptr;
            if (is_staged && is_known) {
              transactions.stage_offset(asked.transactional_id, asked.group_id, place,
                                        {.offset = one.committed_offset,
                                         .epoch = one.committed_leader_epoch,
                                         .metadata = own(one.committed_metadata),
                                         .order = ++what.in.offset_writes});
            }
            to.partitions.push_back(
                {.partition_index = one.partition_index,
                 .error_code = of_all != errc::none || is_known ? of_all : errc::unknown_topic_or_partition});
          }
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
