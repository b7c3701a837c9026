#include "sql/views/runner/cut_follower.hpp"

#include <algorithm>
#include <utility>

#include "sql/query/view_status.hpp"

namespace moldau::views {

void lengthen_fetch_wait(client::consumer_options& of) {
  if (of.fetch_min_bytes <= 1 && of.fetch_max_wait_ms == client::consumer_options().fetch_max_wait_ms)
    of.fetch_max_wait_ms = 2000;
}

cut_follower::cut_follower(client::consumer_options options, std::stop_token stop)
    : options_(std::move(options)), stop_(std::move(stop)) {
  options_.group_id.reset();
  options_.instance_id.reset();
  options_.auto_commit = false;
  options_.allow_auto_create_topics = false;
  options_.fetch_min_bytes = 1;
  options_.isolation = client::isolation::read_uncommitted;
  // A later cut replaces all that were missed.
  options_.offset_reset = client::offset_reset::latest;
}

result<void> cut_follower::start(positions from) {
  if (from.size() == 1) lengthen_fetch_wait(options_);
  MOLDAU_TRY_ASSIGN(client::consumer made, client::consumer::make(options_));
  MOLDAU_TRY(made.assign(std::move(from)).stopped_by(stop_).get());
  consumer_ = std::move(made);
  return {};
}

result<std::vector<received_cut>> cut_follower::poll(std::chrono::milliseconds timeout) {
  std::vector<received_cut> out;
  if (!consumer_) return out;
  MOLDAU_TRY_ASSIGN(const client::polled polled, consumer_->poll(timeout).stopped_by(stop_).get());
  for (const client::record_batch& batch : polled.batches) {
    for (const record_view& record : batch) {
      const auto header = std::ranges::find(record.headers, sql::view_commit_header, &header_view::key);
      std::optional<cut> one;
      if (header != record.headers.end() && header->value) {
        one = read_cut(as_text(*header->value));
      } else if (!record.value) {
        one.emplace();
      }
      if (!one) continue;
      one->written_ms = record.timestamp_ms;
      out.push_back({batch.topic(), std::string(as_text(record.key.value_or(bytes_view()))), *std::move(one)});
    }
  }
  return out;
}

result<offset> cut_follower::position(const topic_partition& partition) {
  return consumer_->position(partition).stopped_by(stop_).get();
}

}  // namespace moldau::views
