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

constexpr std::size_t session_suffix = 2 * sizeof(std::int64_t);

/// Rows are kept under key, end and start: Kafka's changelog has the same keys.
class session_rows final : public session_store, public timed_store {
 public:
  session_rows(const store_parts& parts, std::int64_t retention_ms)
      : parts_(parts),
        clock_(parts.rows, retention_ms, session_suffix, retention_clock::aggregate_linger_ms(retention_ms)) {}

  bool get(bytes_view key, std::int64_t start_ms, std::int64_t end_ms, stored_value& into) override {
    return end_ms >= clock_.oldest_ms() && parts_.rows.get(key_of(first_, key, start_ms, end_ms), into);
  }

  void put(bytes_view key, std::int64_t start_ms, std::int64_t end_ms, std::optional<bytes_view> value,
           std::int64_t timestamp_ms) override {
    const bytes_view full = key_of(first_, key, start_ms, end_ms);
    clock_.advance(parts_.limit_to_watermark(end_ms));
    if (parts_.logs_from_rows || end_ms >= clock_.oldest_ms()) rows_.put(full, value, timestamp_ms);
    parts_.log.write({.key = full, .value = value, .timestamp_ms = timestamp_ms});
  }

  void walk(bytes_view key, std::int64_t earliest_end_ms, std::int64_t latest_start_ms, const visitor& visit) override {
    const bytes_view from = key_of(first_, key, 0, std::max({earliest_end_ms, clock_.oldest_ms(), std::int64_t{0}}));
    const auto none = std::numeric_limits<std::int64_t>::max();
    const bytes_view to = key_of(last_, key, none, none);
    rows_.walk_record_key(from, to, [&](bytes_view row, bytes_view value, std::int64_t) {
      const auto start_ms = number_at<std::int64_t>(row, key.size() + sizeof(std::int64_t));
      return start_ms > latest_start_ms ||
             visit(row.first(key.size()), start_ms, number_at<std::int64_t>(row, key.size()), value);
    });
  }

  void walk_all(const visitor& visit) override {
    rows_.walk({}, {}, [&](bytes_view row, bytes_view value, std::int64_t) {
      const std::size_t size = row.size() - session_suffix;
      const auto end_ms = number_at<std::int64_t>(row, size);
      if (end_ms < clock_.oldest_ms()) return true;
      return visit(row.first(size), number_at<std::int64_t>(row, size + sizeof(std::int64_t)), end_ms, value);
    });
  }

  void restore(const changelog_record& from) override {
    if (from.key.size() < session_suffix) return;
    const auto end_ms = number_at<std::int64_t>(from.key, from.key.size() - session_suffix);
    clock_.advance(std::min(end_ms, parts_.restore_time_max_ms()));
    if (end_ms >= clock_.oldest_ms()) rows_.put(from.key, from.value, from.timestamp_ms);
  }

  [[nodiscard]] contents timed_contents() const override {
    return {parts_.rows, clock_.oldest_ms(), clock_.retention_ms()};
  }
  void keep_from(std::int64_t time_ms) override { clock_.keep_from(time_ms); }

 private:
  static bytes_view key_of(std::vector<std::byte>& in, bytes_view key, std::int64_t start_ms, std::int64_t end_ms) {
    in.assign(key.begin(), key.end());
    append_number(in, end_ms);
    append_number(in, start_ms);
    return in;
  }

  store_parts parts_;
  snapshot_rows rows_{parts_};
  retention_clock clock_;
  std::vector<std::byte> first_;
  std::vector<std::byte> last_;
};

}  // namespace

store_spec make_session_store(std::string name, std::int64_t retention_ms) {
  constexpr std::int64_t topic_retention_more = 24 * 60 * 60 * 1000;
  return {.name = std::move(name),
          .make = [=](const store_parts& parts) { return std::make_unique<session_rows>(parts, retention_ms); },
          .topic_settings = {{"cleanup.policy", "compact,delete"},
                             {"retention.ms", std::to_string(add_saturated(retention_ms, topic_retention_more))}},
          .format = "a session store"};
}

}  // namespace moldau::streams
