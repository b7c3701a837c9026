#include "connect/tasks/read_ahead.hpp"

#include <utility>

#include "connect/converters/record_converter.hpp"
#include "core/base/assert.hpp"

namespace moldau::connect {

std::vector<prepared_batch> read_ahead::exchange(std::vector<client::record_batch> next) {
  wait();
  std::vector<prepared_batch> held = std::exchange(batches_, {});
  for (client::record_batch& batch : next) batches_.push_back({.raw = std::move(batch)});
  return held;
}

void read_ahead::start(converter& by) {
  MOLDAU_ASSERT(!conversion_.valid());
  std::vector<typed_value> unused = std::exchange(unused_, {});
  if (empty()) return;
  // If no thread can be started, `wait` does the work.
  conversion_ =
      std::async(std::launch::async | std::launch::deferred, [this, &by, unused = std::move(unused)]() mutable {
        unused.clear();
        convert(by);
      });
}

void read_ahead::convert(converter& by) {
  for (prepared_batch& batch : batches_) {
    batch.values.reserve(batch.raw.size());
    for (const record_view& raw : batch.raw) {
      result<typed_value> converted = convert_part(by, batch.raw.topic(), raw, raw.value);
      if (!converted) return;
      batch.values.push_back(*std::move(converted));
    }
  }
}

void read_ahead::free_later(std::vector<typed_value> values) {
  if (!empty()) unused_ = std::move(values);
}

void read_ahead::wait() {
  if (conversion_.valid()) conversion_.get();
}

std::optional<offset> read_ahead::drop(const topic_partition& partition) {
  wait();
  std::optional<offset> first;
  std::erase_if(batches_, [&](const prepared_batch& batch) {
    if (batch.raw.partition() != partition.partition || batch.raw.topic() != partition.topic) return false;
    if (!first && batch.raw.size() > 0) first = batch.raw.begin()->offset;
    return true;
  });
  return first;
}

}  // namespace moldau::connect
