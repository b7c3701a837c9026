#include "admin/mirror/handover/divergence.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "admin/copy/log/history.hpp"
#include "admin/copy/messages.hpp"
#include "admin/mirror/log_calls.hpp"

namespace moldau::mirror {
namespace {

/// These are compared first.
constexpr std::int64_t newest_offsets = 1000;

rt::task<result<std::optional<divergence>>> count_losses(site& destination, const rejoined_partition& of, offset from,
                                                         std::string_view reason, std::int64_t common = 0) {
  divergence out;
  const auto count = [&](const record_view&) { ++out.records; };
  site_log committed(destination, of.name);
  MOLDAU_CO_TRY_ASSIGN(const offset reached, co_await committed.scan(std::max(from, of.now.start), of.now.end, count));
  out.records = std::max<std::int64_t>(out.records - common, 0);
  site_log all(destination, of.name, client::isolation::read_uncommitted);
  MOLDAU_CO_TRY(co_await all.scan(reached, of.now.end, count));
  out.description =
      fmt::format("{} has the offsets {} to {}, {}: {} {}{} would be lost", copy::name_of(of.name), from.value(),
                  of.now.end.value() - 1, reason, out.records, out.records == 1 ? "record" : "records",
                  reached < of.now.end ? ", counting all from an open transaction on," : "");
  co_return out;
}

}  // namespace

rt::task<result<std::optional<divergence>>> find_divergence(site& source, site& destination, rejoined_partition of) {
  const bool has_other_batch = copy::compare_tails(of.shared, of.now) == copy::history::different;
  if (of.now.end == of.shared.end && of.now.end <= of.source_end && !has_other_batch) co_return std::nullopt;
  offset end = std::min(of.now.end, of.source_end);
  if (of.shared.end != no_offset) end = std::min(end, of.shared.end);
  // The destination may also have lost records that it had shared, and have taken others at their offsets.
  site_log original(source, of.name);
  site_log own(destination, of.name);
  copy::history_query query{.from = std::max(end - newest_offsets, offset(0)),
                            .end = end,
                            .allowed = of.is_compacted ? copy::gaps::ignored : copy::gaps::forbidden};
  copy::history_report found;
  if (end > of.now.start) {
    MOLDAU_CO_TRY_ASSIGN(found, co_await copy::check_history(original, own, query));
  }
  if (found.common_records == 0 && query.from > of.now.start) {
    query.from = offset(0);
    MOLDAU_CO_TRY_ASSIGN(found, co_await copy::check_history(original, own, query));
  }
  if (copy::has_diverged(found.verdict) || has_other_batch) {
    // Compaction may have removed the first records that differed.
    offset from = copy::has_diverged(found.verdict) ? found.at : of.now.last->base;
    from = std::min(from, found.unconfirmed_from.value_or(from));
    // A new copy brings the common records back. Those behind an open transaction count as lost.
    query = {.from = from, .end = end, .is_count = true};
    MOLDAU_CO_TRY_ASSIGN(found, co_await copy::check_history(original, own, query));
    co_return co_await count_losses(destination, of, from, "where the source has another history",
                                    found.common_records);
  }
  if (end < of.now.end) co_return co_await count_losses(destination, of, end, "which the source never got");
  if (!found.unconfirmed_from) co_return std::nullopt;
  co_return co_await count_losses(destination, of, *found.unconfirmed_from, "which the source can't confirm");
}

}  // namespace moldau::mirror
