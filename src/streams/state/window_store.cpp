#include <algorithm>
#include <limits>
#include <string>

#include "moldau/streams/stores.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/retention_clock.hpp"
#include "streams/state/saturated.hpp"
#include "streams/state/snapshot_rows.hpp"
#include "streams/state/storage.hpp"
#include "streams/state/timed_store.hpp"

namespace moldau::streams {
namespace {

constexpr std::size_t window_suffix = sizeof(std::int64_t) + sizeof(std::int32_t);
/// Kafka's topics keep rows for a day longer than the stores do.
constexpr std::int64_t topic_retention_more_ms = 24 * 60 * 60 * 1000;

/// Rows are kept under key, start and a number that is 0 but for duplicates: Kafka's changelog has the same keys.
class windowed_rows final : public window_store, public timed_store {
 public:
  windowed_rows(const store_parts& parts, std::int64_t retention_ms, bool keep_duplicates)
      : parts_(parts),
        clock_(parts.rows, retention_ms, window_suffix,
               keep_duplicates ? 0 : retention_clock::aggregate_linger_ms(retention_ms)),
        keeps_duplicates_(keep_duplicates),
        // No number comes twice after a restart, for every one of them has been a change.
        last_number_(static_cast<std::int32_t>(parts.position & std::numeric_limits<std::int32_t>::max())) {}

  bool get(bytes_view key, std::int64_t start_ms, stored_value& into) override {
    return start_ms >= clock_.oldest_ms() && parts_.rows.get(key_of(first_, key, start_ms, 0), into);
  }

  void put(bytes_view key, std::int64_t start_ms, std::optional<bytes_view> value, std::int64_t timestamp_ms) override {
    if (keeps_duplicates_) {
      last_number_ = last_number_ == std::numeric_limits<std::int32_t>::max() ? 0 : last_number_ + 1;
    }
    const bytes_view full = key_of(first_, key, start_ms, keeps_duplicates_ ? last_number_ : 0);
    // Nothing has this number yet, so a null has nothing to delete; Kafka Streams logs it all the same.
    const bool is_change = value || !keeps_duplicates_;
    if (is_change) clock_.advance(parts_.limit_to_watermark(start_ms));
    if (parts_.logs_from_rows || (is_change && start_ms >= clock_.oldest_ms())) rows_.put(full, value, timestamp_ms);
    parts_.log.write({.key = full, .value = value, .timestamp_ms = timestamp_ms});
  }

  void walk(bytes_view key, std::int64_t from_ms, std::int64_t to_ms, const visitor& visit) override {
    from_ms = std::max({from_ms, clock_.oldest_ms(), std::int64_t{0}});
    if (from_ms > to_ms) return;
    const bytes_view from = key_of(first_, key, from_ms, 0);
    const bytes_view to = key_of(last_, key, to_ms, std::numeric_limits<std::int32_t>::max());
    rows_.walk_record_key(from, to, [&visit](bytes_view row, bytes_view value, std::int64_t timestamp_ms) {
      const std::size_t size = row.size() - window_suffix;
      return visit(row.first(size), number_at<std::int64_t>(row, size), value, timestamp_ms);
    });
  }

  void walk_all(std::int64_t from_ms, std::int64_t to_ms, const visitor& visit) override {
    from_ms = std::max(from_ms, clock_.oldest_ms());
    rows_.walk({}, {}, [&](bytes_view row, bytes_view value, std::int64_t timestamp_ms) {
      const std::size_t size = row.size() - window_suffix;
      const auto start_ms = number_at<std::int64_t>(row, size);
      if (start_ms < from_ms || start_ms > to_ms) return true;
      return visit(row.first(size), start_ms, value, timestamp_ms);
    });
  }

  void restore(const changelog_record& from) override {
    if (from.key.size() < window_suffix) return;
    const auto start_ms = number_at<std::int64_t>(from.key, from.key.size() - window_suffix);
    clock_.advance(std::min(start_ms, parts_.restore_time_max_ms()));
    if (keeps_duplicates_) {
      last_number_ = std::max(last_number_, number_at<std::int32_t>(from.key, from.key.size() - sizeof(std::int32_t)));
    }
    if (start_ms >= clock_.oldest_ms()) rows_.put(from.key, from.value, from.timestamp_ms);
  }

  [[nodiscard]] contents timed_contents() const override {
    return {parts_.rows, clock_.oldest_ms(), clock_.retention_ms(), keeps_duplicates_};
  }
  void keep_from(std::int64_t time_ms) override { clock_.keep_from(time_ms); }

 private:
  static bytes_view key_of(std::vector<std::byte>& in, bytes_view key, std::int64_t start_ms, std::int32_t number) {
    in.assign(key.begin(), key.end());
    append_number(in, start_ms);
    append_number(in, number);
    return in;
  }

  store_parts parts_;
  snapshot_rows rows_{parts_};
  retention_clock clock_;
  bool keeps_duplicates_;
  /// Of the last duplicate. After a start it goes on behind all that may be there, or a new record would replace one.
  std::int32_t last_number_;
  std::vector<std::byte> first_;
  std::vector<std::byte> last_;
};

}  // namespace

store_spec make_window_store(std::string name, std::int64_t retention_ms, bool keep_duplicates) {
  return {.name = std::move(name),
          .make =
              [=](const store_parts& parts) {
                return std::make_unique<windowed_rows>(parts, retention_ms, keep_duplicates);
              },
          .topic_settings = {{"cleanup.policy", keep_duplicates ? "delete" : "compact,delete"},
                             {"retention.ms", std::to_string(add_saturated(retention_ms, topic_retention_more_ms))}},
          .format = keep_duplicates ? "a window store with duplicates" : "a window store"};
}

}  // namespace moldau::streams
