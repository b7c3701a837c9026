#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/record.hpp"
#include "moldau/streams/stores.hpp"
#include "streams/state/storage.hpp"

namespace moldau::streams {

/// The order in which the users' topics got two records. Both parts are 0 or more.
struct written_order {
  /// The Kafka timestamp.
  std::int64_t time_ms = 0;
  /// It grows with the offset in a partition.
  std::int64_t rank = 0;

  friend auto operator<=>(const written_order&, const written_order&) = default;
};

/// Records that wait for a watermark, in the order of their time. They are rows like those of any store, so they have
/// a changelog and count against the memory budget. Only the first few are also kept outside of the rows.
class waiting_records final : public state_store {
 public:
  /// A record's place in the order. The later members decide between records with one time.
  struct place {
    std::int64_t time_ms = -1;
    written_order written = {};
    std::int64_t number = -1;

    friend auto operator<=>(const place&, const place&) = default;
  };
  /// Its views are valid until the next `take_first`.
  struct taken_record {
    place at;
    std::string_view topic;
    record_view record;
  };

  explicit waiting_records(const store_parts& parts) : parts_(parts) {}

  /// After the restore. It deletes the records up to `taken`, which an earlier run has processed.
  void start(place taken);
  /// No record has this number or a higher one. It reads all rows.
  [[nodiscard]] std::int64_t find_unused_number();

  /// `at` must be after `last_taken`.
  void add(place at, std::string_view topic, const record_view& record);
  [[nodiscard]] bool is_empty() const { return first_.empty(); }
  /// A record that is added twice may count twice, until the store is empty.
  [[nodiscard]] std::int64_t size() const { return size_; }
  /// `INT64_MAX` if no record waits.
  [[nodiscard]] std::int64_t first_ms() const { return is_empty() ? INT64_MAX : first_.begin()->first.time_ms; }
  /// A record must wait.
  [[nodiscard]] const place& first() const { return first_.begin()->first; }
  /// Of all records that have waited since the start; -1 if none has.
  [[nodiscard]] std::int64_t highest_ms() const { return highest_ms_; }
  /// The record's row stays until `erase`.
  [[nodiscard]] taken_record take_first();
  [[nodiscard]] place last_taken() const { return last_taken_; }
  void erase(place at);

  void restore(const changelog_record& from) override { parts_.rows.put(from.key, from.value, -1); }

 private:
  [[nodiscard]] bytes_view key_of(place at);
  [[nodiscard]] bool is_first_full() const;
  void load_first_rows();

  store_parts parts_;
  place last_taken_;
  std::int64_t size_ = 0;
  std::int64_t highest_ms_ = -1;
  /// The rows that follow `last_taken_` without a gap. Empty only if there is none.
  std::map<place, std::string> first_;
  std::size_t first_bytes_ = 0;
  bool has_later_rows_ = false;
  std::vector<std::byte> key_;
  std::vector<std::byte> value_;
  std::string taken_;
  std::vector<header_view> taken_headers_;
};

[[nodiscard]] store_spec make_waiting_records(std::string name);
[[nodiscard]] bool holds_waiting_records(const store_spec& store);

}  // namespace moldau::streams
