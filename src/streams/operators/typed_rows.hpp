#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "moldau/streams/processor.hpp"
#include "streams/operators/operator_time.hpp"

namespace moldau::streams {

/// Writes values of one serde again and again into the same memory.
class value_writer {
 public:
  explicit value_writer(serde_ptr with) : with_(std::move(with)) {}
  /// Null stays null. Valid until the next call. A value that can't be written refuses the record.
  std::optional<bytes_view> write(const void* value) {
    if (value == nullptr) return std::nullopt;
    bytes_.clear();
    const auto written = with_->write(value, bytes_);
    if (!written) throw record_refused(written.error().code, written.error().message);
    return bytes_view(bytes_);
  }
  [[nodiscard]] const serde_ptr& serde() const { return with_; }

 private:
  serde_ptr with_;
  std::vector<std::byte> bytes_;
};

/// Reads bytes of a store. What can't be read refuses the record.
inline void read_stored(any_value& into, std::optional<bytes_view> from) {
  const auto read = into.read(from);
  if (!read)
    throw record_refused(read.error().code, "a store holds a value that can't be read: " + read.error().message);
}

/// A key-value store, plain or versioned, seen through serdes.
class typed_rows {
 public:
  typed_rows(key_value_store& in, serde_ptr key, serde_ptr value)
      : in_(in), versions_(dynamic_cast<versioned_store*>(&in)), key_(std::move(key)), value_(std::move(value)) {}

  /// Leaves the room empty, and returns false, if there is no such row.
  bool get(const void* key, any_value& into, std::int64_t& timestamp_ms) {
    return read_if(in_.get(*key_.write(key), stored_), into, timestamp_ms);
  }
  /// The same at a time in the past. A plain store has only the present row.
  bool get_as_of(const void* key, std::int64_t time_ms, any_value& into, std::int64_t& timestamp_ms) {
    if (versions_ == nullptr) return get(key, into, timestamp_ms);
    return read_if(versions_->get_as_of(*key_.write(key), time_ms, stored_), into, timestamp_ms);
  }
  /// A null value deletes.
  void put(const void* key, const void* value, std::int64_t timestamp_ms) {
    in_.put(*key_.write(key), value_.write(value), timestamp_ms);
  }
  /// Stores a table's update and sets its `is_latest`. Returns false if it is too old for a versioned store: it then
  /// counts as dropped, and must not be forwarded. A plain store logs a deletion at `deletion_ms`, if that is given.
  [[nodiscard]] bool apply(untyped_record& update, context& node, std::optional<std::int64_t> deletion_ms = {}) {
    if (versions_ == nullptr) {
      put(update.key, update.value, update.value == nullptr && deletion_ms ? *deletion_ms : update.timestamp_ms);
      update.is_latest = true;
      return true;
    }
    const put_outcome outcome =
        versions_->put_version(*key_.write(update.key), value_.write(update.value), update.timestamp_ms);
    if (outcome == put_outcome::too_old) as_operator_context(node).drop_late("it is older than the table's history");
    update.is_latest = outcome == put_outcome::latest;
    return outcome != put_outcome::too_old;
  }

 private:
  bool read_if(bool is_found, any_value& into, std::int64_t& timestamp_ms) const {
    if (!is_found) {
      into.assign(nullptr);
      return false;
    }
    read_stored(into, stored_.bytes);
    timestamp_ms = stored_.timestamp_ms;
    return true;
  }

  key_value_store& in_;
  /// Null for a plain store.
  versioned_store* versions_;
  value_writer key_;
  value_writer value_;
  stored_value stored_;
};

}  // namespace moldau::streams
