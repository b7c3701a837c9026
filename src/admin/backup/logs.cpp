#include "admin/backup/logs.hpp"

#include <algorithm>

namespace moldau::backup {

result<offset> cluster_log::find_offset(client::offset_spec which) const {
  MOLDAU_TRY_ASSIGN(const auto found, list_offsets(with_, {partition()}, which, client::isolation::read_committed));
  return found.at(partition())->offset;
}

rt::task<result<fetched_batches>> cluster_log::fetch(offset from, offset until) {
  auto got = by_.cluster.fetch(partition(), from, fetch_bytes_, topic_, until == copy::open_end);
  // A leader that lags must not cut the read short.
  if (got && until != copy::open_end) got->readable_end = until;
  co_return got;
}

rt::task<result<fetched_batches>> saved_log::fetch(offset from, offset until) {
  fetched_batches out{.readable_end = saved_.end};
  const auto next = std::ranges::upper_bound(saved_.pieces, from, {}, &piece::end);
  if (next != saved_.pieces.end() && next->base < until) {
    auto content = store_.read_piece(*next);
    is_damaged_ = !content && !is_store_outage(content.error());
    MOLDAU_CO_TRY_ASSIGN(out.bytes, std::move(content));
  } else if (from < saved_.end) {
    out.bytes = copy::empty_batch_at(std::min(until, saved_.end) - 1);
  }
  co_return out;
}

}  // namespace moldau::backup
