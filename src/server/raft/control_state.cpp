#include "server/raft/control_state.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/wire/protocol/kraft_version_record.hpp"
#include "core/wire/protocol/voters_record.hpp"
#include "core/wire/reader.hpp"
#include "server/raft/batches.hpp"

namespace moldau::raft {

void control_state::observe(const snapshot_contents& snapshot) {
  kraft_version = snapshot.kraft_version;
  voters = snapshot.voters;
  voters_offset = no_offset;
  if (voters && snapshot.id.end_offset > offset{0}) voters_offset = snapshot.id.end_offset - 1;
}

result<void> control_state::observe_batch(bytes_view bytes) {
  MOLDAU_TRY_ASSIGN(const wire::batch_view batch, wire::first_batch(bytes));
  if (!batch.is_control()) return {};
  return for_each_record(batch, [this](const record_view& record) -> result<void> {
    MOLDAU_TRY_ASSIGN(const auto type, wire::decode_control_key(record.key));
    if (type != wire::control_record_type::kraft_version && type != wire::control_record_type::kraft_voters) return {};
    if (!record.value) return fail(errc::malformed, "a control record of the metadata log has no value");
    wire::reader from(*record.value);
    if (type == wire::control_record_type::kraft_version) {
      MOLDAU_TRY_ASSIGN(const auto value, wire::protocol::kraft_version_record::decode(from, 0));
      if (value.kraft_version < 0 || value.kraft_version > 1) {
        return fail(errc::unsupported_version,
                    fmt::format("the metadata log is of kraft.version {}, and only 0 and 1 are known here",
                                value.kraft_version));
      }
      kraft_version = value.kraft_version;
    } else {
      MOLDAU_TRY_ASSIGN(const auto value, wire::protocol::voters_record::decode(from, 0));
      voters = voter_set::from_record(value);
      voters_offset = record.offset;
    }
    return {};
  });
}

void control_history::observe(const snapshot_contents& snapshot) {
  before_.clear();
  current_ = {};
  current_.observe(snapshot);
  committed_end_ = first_batch_end_ = snapshot.id.end_offset;
  last_epoch_ = snapshot.id.epoch;
}

result<void> control_history::observe_batch(bytes_view bytes) {
  MOLDAU_TRY_ASSIGN(const wire::batch_view batch, wire::first_batch(bytes));
  if (!batch.is_control()) {
    committed_end_ = std::max(committed_end_, first_batch_end_);
    return {};
  }
  if (batch.leader_epoch() > last_epoch_) {
    last_epoch_ = batch.leader_epoch();
    first_batch_end_ = batch.next_offset();
  }
  control_state next = current_;
  MOLDAU_TRY(next.observe_batch(bytes));
  if (next.kraft_version != current_.kraft_version || next.voters_offset != current_.voters_offset) {
    set(std::move(next), batch.base_offset());
  }
  return {};
}

void control_history::set(control_state to, offset base) {
  before_.emplace_back(base, std::exchange(current_, std::move(to)));
}

const control_state& control_history::at(offset end) const {
  const auto change = std::ranges::find_if(before_, [end](const auto& one) { return one.first >= end; });
  return change == before_.end() ? current_ : change->second;
}

void control_history::truncate_to(offset end) {
  if (first_batch_end_ > end) first_batch_end_ = committed_end_;
  while (!before_.empty() && before_.back().first >= end) {
    current_ = std::move(before_.back().second);
    before_.pop_back();
  }
}

}  // namespace moldau::raft
