#pragma once

#include <cstddef>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "moldau/client/consumer.hpp"
#include "moldau/client/typed.hpp"
#include "moldau/core/serde.hpp"

namespace moldau::client {

/// A record in a loop over a `typed_consumer`.
template <typename K, typename V>
struct typed_consumed_record {
  K key;
  V value;
  /// Topic, partition, offset, timestamp and headers; valid until the loop goes on.
  const consumed_record* raw = nullptr;
};

/// The range loop of a consumer, with keys and values of given types. The consumer must outlive it. One thread at a
/// time. A key or value that may be null needs an `std::optional`.
///
///     typed_consumer<std::string, order> orders(consumer);
///     for (const auto& record : orders) ship(record.key, record.value);
///     orders.loop_status().value();
///
/// A record that can't be read ends the loop. It isn't committed, and the next loop comes to it again.
template <typename K, typename V, serde_for<K> KeySerde = serde<K>, serde_for<V> ValueSerde = serde<V>>
class typed_consumer {
 public:
  explicit typed_consumer(consumer& from, KeySerde keys = {}, ValueSerde values = {})
      : from_(&from), keys_(std::move(keys)), values_(std::move(values)) {}

  /// Passes records that can't be read to `report`, and goes on. An unavailable schema registry still ends the loop.
  void skip_unreadable(std::function<void(const record_error&)> report) { report_ = std::move(report); }

  /// An input iterator, for the range loop.
  class iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = typed_consumed_record<K, V>;
    using difference_type = std::ptrdiff_t;

    iterator(typed_consumer& of, consumer::record_iterator at) : of_(&of), at_(at) { of_->read_next(at_); }
    value_type& operator*() const { return *of_->current_; }
    value_type* operator->() const { return &**this; }
    iterator& operator++() {
      of_->read_next(++at_);
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(const consumer::loop_end& end) const { return !of_->current_ || at_ == end; }

   private:
    typed_consumer* of_;
    consumer::record_iterator at_;
  };

  [[nodiscard]] iterator begin() { return iterator(*this, from_->begin()); }
  [[nodiscard]] static consumer::loop_end end() { return {}; }
  /// Why the last loop ended: the error of an unreadable record, or as `consumer::loop_status`.
  [[nodiscard]] result<void> loop_status() const {
    if (failure_) return fail(failure_->code, failure_->message);
    return from_->loop_status();
  }

 private:
  void read_next(consumer::record_iterator& at) {
    current_.reset();
    failure_.reset();
    // This end notices an exception of a serde or of `report_`, even before the loop has an end of its own.
    for (const consumer::loop_end last; at != last; ++at) {
      auto got = client::read<K, V>(at->topic, at->partition, *at, keys_, values_);
      if (got) {
        current_.emplace(typed_consumed_record<K, V>{std::move(got->key), std::move(got->value), &*at});
        return;
      }
      if (!report_ || got.error().code == errc::network_exception) {
        failure_ = got.error();
        // It fails only if the consumer has lost the partition, and with it the position.
        static_cast<void>(from_->seek(failure_->partition, failure_->offset).get());
        return;
      }
      report_(got.error());
    }
  }

  consumer* from_;
  KeySerde keys_;
  ValueSerde values_;
  std::function<void(const record_error&)> report_;
  std::optional<typed_consumed_record<K, V>> current_;
  std::optional<record_error> failure_;
};

/// Takes the types from the serdes: `typed_consumer orders(consumer, serde<std::string>(), avro)`.
template <typename KeySerde, typename ValueSerde>
typed_consumer(consumer&, KeySerde, ValueSerde)
    -> typed_consumer<typename KeySerde::value_type, typename ValueSerde::value_type, KeySerde, ValueSerde>;

}  // namespace moldau::client
