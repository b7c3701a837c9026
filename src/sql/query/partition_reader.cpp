#include "sql/query/partition_reader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace moldau::sql {

result<const record_view*> partition_reader::next() {
  while (batches_.empty() || index_ == batches_.front().size()) {
    index_ = 0;
    if (!batches_.empty()) {
      batches_.pop_front();
    } else if (unread_.size() == 0) {
      return nullptr;
    } else {
      MOLDAU_TRY(fetch());
    }
  }
  const record_view& record = batches_.front().records()[index_++];
  if (const auto holds_secrets = context_.options().holds_secrets; holds_secrets != nullptr && holds_secrets(record)) {
    return fail(
        errc::topic_authorization_failed,
        fmt::format("'{}' can't be queried here, because its records may hold secrets", unread_.partition.topic));
  }
  return record.offset < unread_.end ? &record : nullptr;
}

result<void> partition_reader::fetch() {
  auto done = poll();
  if (!done) consumer_.reset();
  if (unread_.size() == 0) return_consumer();
  if (done || (done.error().code != errc::offset_out_of_range && done.error().code != errc::log_truncated)) return done;
  return skip_deleted_records();
}

result<void> partition_reader::poll() {
  if (!consumer_) {
    MOLDAU_TRY_ASSIGN(consumer_, context_.take_consumer());
    MOLDAU_TRY(context_.wait(consumer_->assign(std::map<topic_partition, offset>{{unread_.partition, unread_.begin}})));
  }
  const std::chrono::milliseconds timeout(context_.options().consumer.client.api_timeout_ms);
  MOLDAU_TRY_ASSIGN(client::polled polled, context_.wait(consumer_->poll(timeout)));
  for (client::record_batch& batch : polled.batches) batches_.push_back(std::move(batch));
  // Markers and aborted records move the position too. A partition's end proves nothing, because a replica may lag.
  MOLDAU_TRY_ASSIGN(const offset position, context_.wait(consumer_->position(unread_.partition)));
  if (polled.empty() && position == unread_.begin) {
    return fail(errc::timed_out, fmt::format("no broker has sent offset {} of {} within {} ms", position.value(),
                                             describe_partition(unread_.partition), timeout.count()));
  }
  advance_to(position);
  return {};
}

result<void> partition_reader::skip_deleted_records() {
  MOLDAU_TRY_ASSIGN(const auto begins,
                    context_.ask([&](client::consumer& one) { return one.beginning_offsets({unread_.partition}); }));
  const offset begin = std::min(begins.at(unread_.partition), unread_.end);
  const std::string place = describe_partition(unread_.partition);
  if (begin <= unread_.begin) {
    return fail(errc::log_truncated,
                fmt::format("{} was truncated or re-created during the query; run it again", place));
  }
  context_.warn(fmt::format("the result is incomplete: retention removed offsets {} to {} of {} during the query",
                            unread_.begin.value(), begin.value() - 1, place));
  advance_to(begin);
  return {};
}

void partition_reader::advance_to(offset position) {
  context_.add_progress(std::min(position, unread_.end) - unread_.begin, 0);
  unread_.begin = position;
}

void partition_reader::return_consumer() {
  if (consumer_) context_.return_consumer(*std::exchange(consumer_, std::nullopt));
}

result<offset> find_tail(read_context& context, offset_range range, std::int64_t count) {
  if (count == 0) return range.end;
  for (std::int64_t size = count; range.size() > count; size *= 2) {
    const offset_range window{range.partition, std::max(range.begin, range.end - size), range.end};
    std::vector<offset> found;
    MOLDAU_TRY(for_each_record(context, window, [&](const record_view& record) -> result<void> {
      found.push_back(record.offset);
      return {};
    }));
    if (std::ssize(found) >= count) return found.end()[-count];
    count -= std::ssize(found);
    range.end = window.begin;
  }
  return range.begin;
}

}  // namespace moldau::sql
