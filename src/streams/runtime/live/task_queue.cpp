#include "streams/runtime/live/task_queue.hpp"

#include "streams/runtime/time/input_progress.hpp"
#include "streams/runtime/time/watermark_format.hpp"

namespace moldau::streams {
namespace {

std::size_t bytes_in(const client::record_batch& batch) {
  std::size_t sum = 0;
  for (const record_view& each : batch) {
    sum += sizeof(record_view) + (each.key ? each.key->size() : 0) + (each.value ? each.value->size() : 0);
  }
  return sum;
}

}  // namespace

void task_queue::add(client::record_batch batch) {
  next_fetched_ = batch.next_offset();
  end_ = batch.high_watermark();
  is_at_end_ = next_fetched_ >= end_;
  if (batch.size() == 0) {
    if (batches_.empty()) position_ = batch.position();
    return;
  }
  buffered_ += batch.size();
  buffered_bytes_ += bytes_in(batch);
  batches_.push_back(std::make_shared<const client::record_batch>(std::move(batch)));
}

std::int64_t task_queue::head_time_ms(const task& of) const {
  if (!head_time_ms_) head_time_ms_ = !head()->value && is_watermark(*head()) ? -1 : of.time_of(from_, *head());
  return *head_time_ms_;
}

std::int64_t task_queue::time_of_traffic_ms(std::int64_t time_ms) const {
  return progress->writers.empty() && head()->offset < initial_end_ ? INT64_MAX : time_ms;
}

void task_queue::pop() {
  head_time_ms_.reset();
  const client::record_batch& front = *batches_.front();
  const record_view& done = front.records()[at_];
  --buffered_;
  if (++at_ < front.size()) {
    position_ = {.offset = done.offset + 1, .leader_epoch = done.leader_epoch};
    return;
  }
  position_ = front.position();
  buffered_bytes_ -= bytes_in(front);
  batches_.pop_front();
  at_ = 0;
}

}  // namespace moldau::streams
