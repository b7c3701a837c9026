#include "sql/query/read_context.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace moldau::sql {

std::string describe_partition(const topic_partition& partition) {
  return fmt::format("partition {} of '{}'", partition.partition.value(), partition.topic);
}

read_context::read_context(read_options options, std::stop_token stop)
    : options_(std::move(options)), stop_(std::move(stop)) {
  client::consumer_options& consumer = options_.consumer;
  consumer.group_id.reset();
  consumer.instance_id.reset();
  consumer.auto_commit = false;
  consumer.allow_auto_create_topics = false;
  consumer.isolation = client::isolation::read_committed;
  consumer.offset_reset = client::offset_reset::none;
  // A fetch that waits at a partition's end delays the next partition.
  consumer.fetch_max_wait_ms = std::min(consumer.fetch_max_wait_ms, 5);
  // Each thread has a consumer, and a sample wastes all that was fetched ahead.
  consumer.prefetch_bytes_max = std::min(consumer.prefetch_bytes_max, std::size_t{2} << 20U);
}

result<client::consumer> read_context::take_consumer() {
  const std::scoped_lock lock(mutex_);
  if (idle_consumers_.empty()) return client::consumer::make(options_.consumer);
  client::consumer out = std::move(idle_consumers_.back());
  idle_consumers_.pop_back();
  return out;
}

void read_context::return_consumer(client::consumer consumer) {
  if (!wait(consumer.unsubscribe())) return;
  const std::scoped_lock lock(mutex_);
  idle_consumers_.push_back(std::move(consumer));
}

void read_context::add_progress(std::int64_t done, std::int64_t planned) {
  const std::scoped_lock lock(mutex_);
  done_ += done;
  planned_ = std::max(done_, planned_ + planned);
  options_.on_progress(static_cast<std::uint64_t>(done_), static_cast<std::uint64_t>(planned_));
}

void read_context::warn(std::string_view sentence) {
  const std::scoped_lock lock(mutex_);
  options_.on_warning(sentence);
}

void read_context::warn_once(const std::string& sentence) {
  const std::scoped_lock lock(mutex_);
  if (given_warnings_.insert(sentence).second) options_.on_warning(sentence);
}

void read_context::note_scan(const offset_range& range) {
  const std::scoped_lock lock(mutex_);
  scanned_ranges_.push_back(range);
}

std::vector<offset_range> read_context::scanned_ranges() {
  const std::scoped_lock lock(mutex_);
  return scanned_ranges_;
}

void read_context::restart(std::vector<offset_range> more_samples) {
  const std::scoped_lock lock(mutex_);
  more_samples_ = std::move(more_samples);
  done_ = planned_ = 0;
  skipped_ = 0;
}

result<void> read_context::skip_record(const topic_partition& partition, offset at, const error& why) {
  std::string message =
      fmt::format("{}\n  the record is at offset {} in {}", why.message, at.value(), describe_partition(partition));
  // Any other error is the registry's. Its code would be mistaken for a broker's.
  if (why.code != errc::invalid_record) return fail(errc::unknown_server_error, std::move(message));
  if (!options_.skips_bad_records) return fail(why.code, message + "; --skip-bad-records skips such records");
  const std::scoped_lock lock(mutex_);
  if (skipped_++ == 0) first_skipped_ = std::move(message);
  return {};
}

void read_context::report_skipped_records() {
  const std::scoped_lock lock(mutex_);
  if (skipped_ == 0) return;
  options_.on_warning(
      fmt::format("skipped {} bad record{}: {}", skipped_, skipped_ == 1 ? "" : "s, such as this one", first_skipped_));
}

}  // namespace moldau::sql
