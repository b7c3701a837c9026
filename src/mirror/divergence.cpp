#include "mirror/divergence.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "backup/workers.hpp"
#include "mirror/log_calls.hpp"
#include "mirror/log_match.hpp"

namespace moldau::mirror {
namespace {

/// These are compared first.
constexpr std::int64_t newest_offsets = 1000;

bool has_other_last_batch(const rejoined_partition& of) {
  if (of.now.end != of.shared.end || !of.shared.last || !of.now.last) return false;
  fingerprint last = *of.now.last;
  last.epoch = no_leader_epoch;
  return compare_batches(*of.shared.last, last) == history::different;
}

rt::task<result<log_match>> match_below(site& source, site& destination, const rejoined_partition& of, offset end) {
  if (end <= of.now.start) co_return log_match();
  matched_range range{
      .of = of.name, .from = std::max(end - newest_offsets, offset(0)), .end = end, .is_compacted = of.is_compacted};
  MOLDAU_CO_TRY_ASSIGN(const log_match newest, co_await match_logs(source, destination, range));
  if (newest.confirmed_end > range.from || range.from <= of.now.start) co_return newest;
  range.from = offset(0);
  co_return co_await match_logs(source, destination, range);
}

/// The records of a range that both logs have. A new copy brings them back.
rt::task<result<std::int64_t>> count_common(site& source, site& destination, matched_range range) {
  std::int64_t common = 0;
  const auto count = [&](const record_digest* original, const record_digest* copy) {
    if (original != nullptr && copy != nullptr && original->content == copy->content) ++common;
  };
  range.stops_at_difference = false;
  const auto matched = co_await match_logs(source, destination, std::move(range), count);
  // The records behind an open transaction then count as lost.
  if (!matched && matched.error().code != errc::offset_not_available) co_return std::unexpected(matched.error());
  co_return common;
}

rt::task<result<std::optional<divergence>>> count_losses(site& destination, const rejoined_partition& of, offset from,
                                                         std::string_view reason, std::int64_t common = 0) {
  divergence out;
  const auto count = [&](const record_view&) { ++out.records; };
  MOLDAU_CO_TRY_ASSIGN(const offset reached,
                       co_await scan_records(destination, of.name, std::max(from, of.now.start), count, of.now.end));
  MOLDAU_CO_TRY_ASSIGN(const std::int64_t unstable,
                       co_await count_all_records(destination, of.name, reached, of.now.end));
  out.records = std::max<std::int64_t>(out.records - common, 0) + unstable;
  out.description =
      fmt::format("{} has the offsets {} to {}, {}: {} {}{} would be lost", backup::name_of(of.name), from.value(),
                  of.now.end.value() - 1, reason, out.records, out.records == 1 ? "record" : "records",
                  reached < of.now.end ? ", counting all from an open transaction on," : "");
  co_return out;
}

}  // namespace

rt::task<result<std::optional<divergence>>> find_divergence(site& source, site& destination, rejoined_partition of) {
  const bool has_other_batch = has_other_last_batch(of);
  if (of.now.end == of.shared.end && of.now.end <= of.source_end && !has_other_batch) co_return std::nullopt;
  offset end = std::min(of.now.end, of.source_end);
  if (of.shared.end != no_offset) end = std::min(end, of.shared.end);
  // The destination may also have lost records that it had shared, and have taken others at their offsets.
  MOLDAU_CO_TRY_ASSIGN(const log_match found, co_await match_below(source, destination, of, end));
  if (found.differs_at || has_other_batch) {
    // Compaction may have removed the first records that differed.
    offset from = found.differs_at ? *found.differs_at : of.now.last->base;
    from = std::min(from, found.unconfirmed_from.value_or(from));
    matched_range rest{.of = of.name, .from = from, .end = end};
    MOLDAU_CO_TRY_ASSIGN(const std::int64_t common, co_await count_common(source, destination, std::move(rest)));
    co_return co_await count_losses(destination, of, from, "where the source has another history", common);
  }
  if (end < of.now.end) co_return co_await count_losses(destination, of, end, "which the source never got");
  if (!found.unconfirmed_from) co_return std::nullopt;
  co_return co_await count_losses(destination, of, *found.unconfirmed_from, "which the source can't confirm");
}

}  // namespace moldau::mirror
