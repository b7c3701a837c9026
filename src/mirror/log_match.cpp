#include "mirror/log_match.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <string_view>

#include "backup/workers.hpp"
#include "mirror/log_calls.hpp"

namespace moldau::mirror {
namespace {

std::size_t hash_field(std::optional<bytes_view> field) {
  return field ? std::hash<std::string_view>()(as_text(*field)) : 0;
}

/// Reads a range of one log, a fetch at a time.
class digest_reader {
 public:
  digest_reader(site& at, const matched_range& range) : site_(at), range_(range), next_(range.from) {}

  [[nodiscard]] bool needs_fetch() const { return records_.empty() && next_ < range_.end; }
  /// The offset of the next record, or the range's end. Requires that no fetch is needed.
  [[nodiscard]] offset position() const { return records_.empty() ? range_.end : records_.front().at; }

  /// The next record, if it has this offset.
  std::optional<record_digest> take(offset at) {
    if (position() != at) return std::nullopt;
    const record_digest out = records_.front();
    records_.pop_front();
    return out;
  }

  rt::task<result<void>> fetch() {
    const auto add = [this](const record_view& record) {
      if (record.offset < range_.end) records_.push_back(record_digest::of(record));
    };
    MOLDAU_CO_TRY_ASSIGN(const scan_step step, co_await scan_once(site_, range_.of, next_, add, range_.end));
    next_ = step.next;
    if (!step.is_at_end || next_ >= range_.end) co_return result<void>();
    const std::string why = fmt::format("{} lags or has an open transaction at offset {}, so it can't be compared yet",
                                        backup::name_of(range_.of), next_.value());
    co_return std::unexpected(site_.named({errc::offset_not_available, why}));
  }

 private:
  site& site_;
  const matched_range& range_;
  offset next_;
  std::deque<record_digest> records_;
};

}  // namespace

record_digest record_digest::of(const record_view& record) {
  record_digest out{
      .at = record.offset, .content = static_cast<std::size_t>(record.timestamp_ms), .is_tombstone = !record.value};
  if (record.key) out.key = hash_field(record.key);
  const auto add = [&](std::size_t hash) { out.content = out.content * 1'099'511'628'211U + hash; };
  add(out.key.value_or(0));
  add(hash_field(record.value));
  for (const header_view& header : record.headers) {
    add(hash_field(as_bytes(header.key)));
    add(hash_field(header.value));
  }
  return out;
}

rt::task<result<log_match>> match_logs(site& source, site& destination, matched_range range, match_visitor visit) {
  const client::offset_spec earliest = client::offset_spec::earliest();
  MOLDAU_CO_TRY_ASSIGN(const offset source_start, co_await find_offset(source, range.of, earliest));
  MOLDAU_CO_TRY_ASSIGN(const offset copy_start, co_await find_offset(destination, range.of, earliest));
  range.from = std::max({range.from, source_start, copy_start});
  log_match out;
  if (copy_start < std::min(range.from, range.end)) out.unconfirmed_from = copy_start;
  digest_reader originals(source, range);
  digest_reader copies(destination, range);
  while (true) {
    if (originals.needs_fetch() || copies.needs_fetch()) {
      digest_reader& empty = originals.needs_fetch() ? originals : copies;
      MOLDAU_CO_TRY(co_await empty.fetch());
      continue;
    }
    const offset at = std::min(originals.position(), copies.position());
    if (at == range.end) co_return out;
    const std::optional<record_digest> original = originals.take(at);
    const std::optional<record_digest> copy = copies.take(at);
    const bool is_in_both = original && copy;
    if (is_in_both ? original->content != copy->content : !range.is_compacted) {
      out.differs_at = out.differs_at.value_or(at);
      if (range.stops_at_difference) co_return out;
    }
    if (is_in_both) {
      out.confirmed_end = at + 1;
      out.unconfirmed_from.reset();
    } else if (!out.unconfirmed_from) {
      out.unconfirmed_from = at;
    }
    if (visit) visit(original ? &*original : nullptr, copy ? &*copy : nullptr);
  }
}

}  // namespace moldau::mirror
