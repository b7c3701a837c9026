#include "streams/state/versioned_store.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <stdexcept>
#include <utility>
#include <vector>

#include "moldau/streams/processor.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/row_lookups.hpp"
#include "streams/state/saturated.hpp"
#include "streams/state/snapshot_rows.hpp"
#include "streams/state/storage.hpp"

namespace moldau::streams {
namespace {

constexpr std::size_t version_time_bytes = sizeof(std::int64_t);
constexpr std::size_t version_suffix_bytes = 2 + version_time_bytes;
constexpr std::byte version_is_deletion{0};
constexpr std::byte version_has_value{1};
/// The sweep outruns the writes four to one.
constexpr std::size_t versions_put_per_step = 256;
constexpr std::size_t versions_swept_per_step = 4 * versions_put_per_step;

/// `time_ms` must not be negative.
bytes_view write_version_key(std::vector<std::byte>& into, bytes_view key, std::int64_t time_ms) {
  into.clear();
  for (const std::byte each : key) {
    into.push_back(each);
    if (each == std::byte{0}) into.push_back(std::byte{0xFF});
  }
  into.insert(into.end(), 2, std::byte{0});
  append_number(into, INT64_MAX - time_ms);
  return into;
}

bool is_version_key(bytes_view row) {
  return row.size() >= version_suffix_bytes && number_at<std::uint16_t>(row, row.size() - version_suffix_bytes) == 0 &&
         number_at<std::int64_t>(row, row.size() - version_time_bytes) >= 0;
}

/// The part of a row's key that all versions of a key share.
std::string_view escaped_key_of(bytes_view row) {
  return as_text(row.first(row.size() - version_suffix_bytes));
}

bytes_view read_record_key(std::vector<std::byte>& into, bytes_view row) {
  into.clear();
  for (std::size_t at = 0; at < row.size() - version_suffix_bytes; ++at) {
    into.push_back(row[at]);
    if (row[at] == std::byte{0}) ++at;
  }
  return into;
}

std::int64_t version_time_of(bytes_view row) {
  return INT64_MAX - number_at<std::int64_t>(row, row.size() - version_time_bytes);
}

std::optional<bytes_view> version_value_of(bytes_view stored) {
  return stored.front() == version_has_value ? std::optional(stored.subspan(1)) : std::nullopt;
}

class versioned_rows final : public versioned_store, public row_lookups {
 public:
  versioned_rows(const store_parts& parts, std::string name, std::int64_t history_ms)
      : parts_(parts), name_(std::move(name)), history_ms_(history_ms) {
    stored_value state;
    if (parts_.rows.get(as_bytes(versioned_state_key), state)) {
      load_state(state.bytes);
      return;
    }
    // A restore may have been interrupted before that row.
    parts_.rows.walk({}, {}, [this](bytes_view row, bytes_view value, std::int64_t) {
      check_format(row, value);
      return false;
    });
  }

  bool get(bytes_view key, stored_value& into) override { return get_as_of(key, INT64_MAX, into); }

  bool get_as_of(bytes_view key, std::int64_t time_ms, stored_value& into) override {
    bool is_found = false;
    walk_versions(key, time_ms, time_ms, [&](std::optional<bytes_view> value, std::int64_t timestamp_ms) {
      if (value) {
        into.bytes.assign(value->begin(), value->end());
        into.timestamp_ms = timestamp_ms;
        is_found = true;
      }
      return false;
    });
    return is_found;
  }

  void walk_versions(bytes_view key, std::int64_t from_ms, std::int64_t to_ms, const version_visitor& visit) override {
    if (to_ms < 0 || from_ms > to_ms) return;
    const std::int64_t start_ms = history_start_ms();
    const bool is_before_history = to_ms < start_ms;
    from_ms = std::max(from_ms, start_ms);
    // The visitor may read the store again, so the bounds can't lie in members.
    std::vector<std::byte> first;
    std::vector<std::byte> last;
    rows_.walk(write_version_key(first, key, is_before_history ? INT64_MAX : to_ms), write_version_key(last, key, 0),
               [&](bytes_view row, bytes_view stored, std::int64_t) {
                 const std::int64_t time_ms = version_time_of(row);
                 const std::optional<bytes_view> value = version_value_of(stored);
                 // A deletion before the history's start may have been removed, so it is never shown.
                 if (time_ms > to_ms || (!value && time_ms < start_ms)) return false;
                 return visit(value, time_ms) && time_ms > from_ms;
               });
  }

  void walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) override {
    std::vector<std::byte> first;
    std::vector<std::byte> last;
    if (from) from = write_version_key(first, *from, INT64_MAX);
    if (to) to = write_version_key(last, *to, 0);
    std::optional<std::string> previous;
    std::vector<std::byte> key;
    rows_.walk(from, to, [&](bytes_view row, bytes_view stored, std::int64_t) {
      if (!is_version_key(row) || previous == escaped_key_of(row)) return true;
      previous = escaped_key_of(row);
      const std::optional<bytes_view> value = version_value_of(stored);
      return !value || visit(read_record_key(key, row), *value, version_time_of(row));
    });
  }

  void put(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) override {
    if (put_version(key, value, timestamp_ms) != put_outcome::too_old) return;
    throw record_refused(fmt::format("the history of store {} begins at {}, so it takes no version of time {}", name_,
                                     history_start_ms(), timestamp_ms));
  }

  put_outcome put_version(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) override {
    if (timestamp_ms < 0) throw record_refused(fmt::format("a version in store {} needs a timestamp", name_));
    if (timestamp_ms < history_start_ms()) return put_outcome::too_old;
    check_update(key, timestamp_ms, !value);
    const bool is_latest = !has_version_after(key, timestamp_ms);
    *time_ms_ = std::max(*time_ms_, parts_.limit_to_watermark(timestamp_ms));
    if (!has_state_row_) save_state();
    value_.assign(1, value ? version_has_value : version_is_deletion);
    if (value) value_.insert(value_.end(), value->begin(), value->end());
    write(write_version_key(key_, key, timestamp_ms), value_, timestamp_ms);
    if (++puts_ % versions_put_per_step == 0 && sweep()) save_state();
    return is_latest ? put_outcome::latest : put_outcome::out_of_order;
  }

  void use_clock(std::int64_t& time_ms) override {
    time_ms_ = &time_ms;
    committed_time_ms_ = time_ms;
  }

  void restore(const changelog_record& from) override {
    if (from.value && as_text(from.key) == versioned_state_key) {
      load_state(*from.value);
    } else {
      check_format(from.key, from.value);
      if (from.value) restored_time_ms_ = std::max(restored_time_ms_, version_time_of(from.key));
    }
    rows_.put(from.key, from.value, from.timestamp_ms);
  }

  void before_commit() override {
    // A store without writes goes on sweeping too, but logs its progress only together with deletions.
    sweep();
    // If this commit fails, the task is reopened. So every later call may take it as done.
    committed_time_ms_ = *time_ms_;
  }

 private:
  [[nodiscard]] std::int64_t history_start_ms() const {
    return std::max(add_saturated(*time_ms_, -history_ms_), removed_before_ms_);
  }

  [[nodiscard]] bool has_version_after(bytes_view key, std::int64_t time_ms) {
    if (time_ms == INT64_MAX) return false;
    bool is_found = false;
    parts_.rows.walk(write_version_key(key_, key, INT64_MAX), write_version_key(bound_, key, time_ms + 1),
                     [&](bytes_view, bytes_view, std::int64_t) {
                       is_found = true;
                       return false;
                     });
    return is_found;
  }

  void write(bytes_view row, std::optional<bytes_view> value, std::int64_t timestamp_ms) {
    rows_.put(row, value, timestamp_ms);
    parts_.log.write({.key = row, .value = value, .timestamp_ms = timestamp_ms});
  }

  [[noreturn]] void refuse_format() const {
    throw std::runtime_error(
        fmt::format("store {} is versioned, but its rows were written without history_ms or by Kafka Streams: run "
                    "`moldau streams reset` with the application's id and `--execute`",
                    name_));
  }

  void check_format(bytes_view row, std::optional<bytes_view> stored) const {
    if (!is_version_key(row) || (stored && (stored->empty() || stored->front() > version_has_value))) refuse_format();
  }

  void load_state(bytes_view state) {
    if (state.size() < sizeof(std::int64_t)) refuse_format();
    has_state_row_ = true;
    removed_before_ms_ = number_at<std::int64_t>(state, 0);
    cursor_ = as_text(state.subspan(sizeof(std::int64_t)));
  }

  void save_state() {
    std::vector<std::byte> state;
    append_number(state, removed_before_ms_);
    const bytes_view cursor = as_bytes(cursor_);
    state.insert(state.end(), cursor.begin(), cursor.end());
    write(as_bytes(versioned_state_key), state, -1);
    has_state_row_ = true;
  }

  /// One step of the removal of expired versions. Returns whether there is progress that the state row lacks.
  bool sweep() {
    // The records after the last commit may be processed again, and then need the history that they had.
    const std::int64_t before_ms = add_saturated(committed_time_ms_, -history_ms_);
    if (cursor_.empty()) {
      if (before_ms < next_sweep_ms_) return false;
      next_sweep_ms_ = add_saturated(before_ms, std::max<std::int64_t>(history_ms_ / 4, 1));
    }
    const std::vector<std::string> expired = find_expired(before_ms);
    if (expired.empty()) return true;
    removed_before_ms_ = std::max(removed_before_ms_, before_ms);
    save_state();
    // Oldest first: if a crash cuts the changelog short, a deletion must not be gone before the values that it hides.
    for (const std::string& row : expired | std::views::reverse) write(as_bytes(row), {}, -1);
    return false;
  }

  /// Moves the cursor on. Of a key's versions before that time only the latest is needed, unless it is a deletion.
  [[nodiscard]] std::vector<std::string> find_expired(std::int64_t before_ms) {
    const std::string from = std::exchange(cursor_, {});
    std::vector<std::string> expired;
    std::string key;
    bool is_superseded = false;
    std::optional<std::ptrdiff_t> deletion_at;
    std::size_t seen = 0;
    parts_.rows.walk(as_bytes(from), {}, [&](bytes_view row, bytes_view stored, std::int64_t) {
      if (!is_version_key(row)) return true;
      if (key != escaped_key_of(row)) {
        key = escaped_key_of(row);
        is_superseded = false;
        deletion_at.reset();
      }
      if (++seen > versions_swept_per_step) {
        cursor_ = as_text(row);
        // This deletion still hides older values. The next sweep removes it.
        if (deletion_at) expired.erase(expired.begin() + *deletion_at);
        return false;
      }
      if (version_time_of(row) >= before_ms) return true;
      if (!std::exchange(is_superseded, true)) {
        if (version_value_of(stored)) return true;
        deletion_at = std::ssize(expired);
      }
      expired.emplace_back(as_text(row));
      return true;
    });
    return expired;
  }

  store_parts parts_;
  snapshot_rows rows_{parts_};
  std::string name_;
  std::int64_t history_ms_;
  /// The clock until the task starts.
  std::int64_t restored_time_ms_ = -1;
  /// The highest timestamp put so far.
  std::int64_t* time_ms_ = &restored_time_ms_;
  std::int64_t committed_time_ms_ = -1;
  /// Bounds the history if the committed time is lost, or `history_ms` has been raised.
  std::int64_t removed_before_ms_ = 0;
  bool has_state_row_ = false;
  /// The row at which the sweep goes on; empty between two sweeps.
  std::string cursor_;
  /// The next sweep begins when the history starts here.
  std::int64_t next_sweep_ms_ = 1;
  std::size_t puts_ = 0;
  std::vector<std::byte> key_;
  std::vector<std::byte> bound_;
  std::vector<std::byte> value_;
};

}  // namespace

void add_history(store_spec& spec, std::int64_t history_ms) {
  spec.history_ms = history_ms;
  if (spec.kind == store_kind::other) return;
  spec.kind = store_kind::versioned;
  spec.format = "a versioned store";
  spec.make = [name = spec.name, history_ms](const store_parts& parts) {
    return std::make_unique<versioned_rows>(parts, name, history_ms);
  };
}

std::optional<std::string> find_history_mistake(const store_spec& spec) {
  if (!spec.history_ms) return std::nullopt;
  if (spec.kind != store_kind::versioned) {
    return fmt::format("store {} can't be versioned: history_ms is for tables without windows", spec.name);
  }
  if (*spec.history_ms < 0) return fmt::format("the history_ms of store {} can't be negative", spec.name);
  if (!spec.source_topic.empty()) {
    return fmt::format("store {} can't be versioned: a global table has no changelog to keep its history", spec.name);
  }
  return std::nullopt;
}

store_spec make_versioned_store(std::string name, std::int64_t history_ms) {
  store_spec out = make_key_value_store(std::move(name));
  add_history(out, history_ms);
  return out;
}

}  // namespace moldau::streams
