#include "admin/copy/log/history.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <set>
#include <unordered_map>

#include "admin/copy/messages.hpp"

namespace moldau::copy {
namespace {

std::size_t hash_field(std::optional<bytes_view> field) {
  return field ? std::hash<std::string_view>()(as_text(*field)) : 0;
}

struct record_digest {
  explicit record_digest(const record_view& record)
      : at(record.offset), content(static_cast<std::size_t>(record.timestamp_ms)), is_tombstone(!record.value) {
    if (record.key) key = hash_field(record.key);
    const auto add = [this](std::size_t hash) { content = content * 1'099'511'628'211U + hash; };
    add(key.value_or(0));
    add(hash_field(record.value));
    for (const header_view& header : record.headers) {
      add(hash_field(as_bytes(header.key)));
      add(hash_field(header.value));
    }
  }

  offset at;
  std::optional<std::size_t> key;
  std::size_t content;
  bool is_tombstone;
};

/// Reads a range of one log, a fetch at a time.
class digest_reader {
 public:
  digest_reader(log_reader& log, offset from, offset end) : log_(log), cursor_(from), end_(end) {}

  [[nodiscard]] bool needs_fetch() const { return records_.empty() && cursor_.next < end_; }
  /// The offset of the next record, or the range's end. Requires that no fetch is needed.
  [[nodiscard]] offset position() const { return records_.empty() ? end_ : records_.front().at; }

  /// The next record, if it has this offset.
  std::optional<record_digest> take(offset at) {
    if (position() != at) return std::nullopt;
    const record_digest out = records_.front();
    records_.pop_front();
    return out;
  }

  rt::task<result<void>> fetch() {
    const auto add = [this](const record_view& record) {
      if (record.offset < end_) records_.emplace_back(record);
    };
    MOLDAU_CO_TRY(co_await log_.scan_once(cursor_, end_, add));
    if (!cursor_.is_at_end || cursor_.next >= end_) co_return result<void>();
    const std::string why = fmt::format("{} lags or has an open transaction at offset {}, so it can't be compared yet",
                                        name_of(log_.partition()), cursor_.next.value());
    co_return std::unexpected(log_.named({errc::offset_not_available, why}));
  }

 private:
  log_reader& log_;
  log_reader::cursor cursor_;
  offset end_;
  std::deque<record_digest> records_;
};

class history_check {
 public:
  history_check(log_reader& source, log_reader& copy, history_query query)
      : source_(source), copy_(copy), query_(std::move(query)) {}

  rt::task<result<history_report>> run() {
    const auto compared = co_await compare_records();
    if (!compared && !(query_.is_count && compared.error().code == errc::offset_not_available))
      co_return std::unexpected(compared.error());
    if (has_diverged(out_.verdict)) co_return out_;
    if (out_.unconfirmed_from) out_.verdict = history::unknown;
    std::erase_if(keys_, [](const auto& one) { return one.second.original == one.second.copy; });
    if (!keys_.empty()) MOLDAU_CO_TRY(co_await forget_replaced_keys());
    if (!keys_.empty()) MOLDAU_CO_TRY(co_await find_differing_key());
    co_return out_;
  }

 private:
  /// The offsets of a key's value in both logs; `no_offset` if it has none, or is deleted.
  struct newest_values {
    offset original = no_offset;
    offset copy = no_offset;
  };

  rt::task<result<void>> compare_records() {
    MOLDAU_CO_TRY_ASSIGN(const offset source_start, co_await source_.find_start());
    MOLDAU_CO_TRY_ASSIGN(const offset copy_start, co_await copy_.find_start());
    const offset from = std::max({query_.from, source_start, copy_start});
    if (copy_start < std::min(from, query_.end)) out_.unconfirmed_from = copy_start;
    digest_reader originals(source_, from, query_.end);
    digest_reader copies(copy_, from, query_.end);
    while (out_.verdict == history::same || query_.is_count) {
      while (originals.needs_fetch()) MOLDAU_CO_TRY(co_await originals.fetch());
      while (copies.needs_fetch()) MOLDAU_CO_TRY(co_await copies.fetch());
      const offset at = std::min(originals.position(), copies.position());
      if (at == query_.end) break;
      compare_offset(at, originals.take(at), copies.take(at));
    }
    co_return result<void>();
  }

  void compare_offset(offset at, const std::optional<record_digest>& original,
                      const std::optional<record_digest>& copy) {
    const bool is_in_both = original && copy;
    if (is_in_both ? original->content != copy->content : query_.allowed == gaps::forbidden) {
      if (std::exchange(out_.verdict, history::different) == history::same) out_.at = at;
      return;
    }
    if (is_in_both) {
      ++out_.common_records;
      out_.unconfirmed_from.reset();
    } else if (!out_.unconfirmed_from) {
      out_.unconfirmed_from = at;
    }
    const record_digest& record = copy ? *copy : *original;
    if (!record.key) return;
    const offset value = record.is_tombstone ? no_offset : at;
    if (query_.allowed == gaps::in_both) {
      if (original) keys_[*record.key].original = value;
      if (copy) keys_[*record.key].copy = value;
    } else if (query_.allowed == gaps::in_source && copy) {
      keys_.erase(*record.key);
      if (!original && !record.is_tombstone) keys_[*record.key].copy = at;
    }
  }

  /// Returns the offset that it has reached.
  rt::task<result<offset>> forget_keys_from(log_reader& log, offset from) {
    const auto forget = [this](const record_view& record) {
      if (record.key) keys_.erase(hash_field(record.key));
    };
    log_reader::cursor at(from);
    while (!keys_.empty() && !at.is_at_end) MOLDAU_CO_TRY(co_await log.scan_once(at, open_end, forget));
    co_return at.next;
  }

  /// If a key has a record beyond the range, compaction may have removed its earlier ones from either log.
  rt::task<result<void>> forget_replaced_keys() {
    // A new leader refuses this request until it shows all records by which its predecessor has compacted.
    MOLDAU_CO_TRY_ASSIGN(offset end, co_await source_.find_end());
    if (end == query_.end) co_return result<void>();
    MOLDAU_CO_TRY_ASSIGN(const offset start, co_await source_.find_start());
    MOLDAU_CO_TRY_ASSIGN(end, co_await forget_keys_from(source_, std::max(start, query_.end)));
    if (!query_.await_copy || keys_.empty()) co_return result<void>();
    // During the scans, a key may have got a tombstone that the source has removed already.
    MOLDAU_CO_TRY(co_await query_.await_copy(end));
    MOLDAU_CO_TRY(co_await forget_keys_from(copy_, query_.end));
    co_return result<void>();
  }

  /// A value counts only if it is still there. Retention or a cleaner may have removed it during the scans.
  rt::task<result<void>> find_differing_key() {
    MOLDAU_CO_TRY_ASSIGN(const offset source_start, co_await source_.find_start());
    MOLDAU_CO_TRY_ASSIGN(const offset copy_start, co_await copy_.find_start());
    std::set<std::pair<history, offset>> suspects;
    for (const auto& [key, newest] : keys_) {
      const offset at = std::max(newest.original, newest.copy);
      if (at >= std::max(source_start, copy_start))
        suspects.emplace(at == newest.copy ? history::missed_deletion : history::missed_value, at);
    }
    for (const auto& suspect : suspects) {
      const auto confirm = [&](const record_view& record) {
        if (record.offset == suspect.second) std::tie(out_.verdict, out_.at) = suspect;
      };
      log_reader& holder = suspect.first == history::missed_value ? source_ : copy_;
      MOLDAU_CO_TRY(co_await holder.scan(suspect.second, suspect.second + 1, confirm));
      if (has_diverged(out_.verdict)) break;
    }
    co_return result<void>();
  }

  log_reader& source_;
  log_reader& copy_;
  history_query query_;
  history_report out_;
  /// By the key's hash.
  std::unordered_map<std::size_t, newest_values> keys_;
};

}  // namespace

rt::task<result<history_report>> check_history(log_reader& source, log_reader& copy, history_query query) {
  history_check check(source, copy, std::move(query));
  co_return co_await check.run();
}

}  // namespace moldau::copy
