#include "admin/operations/dead_letter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <iterator>

#include "core/wire/job_checksum.hpp"

namespace moldau::operations {
namespace {

constexpr std::string_view letter_header_prefix = "__dlq.errors.";
/// A job's timestamp may be this much later than its dead letter's, because producers have their own clocks.
constexpr std::int64_t letter_clock_skew_ms = 60'000;

/// Empty if there is none.
std::string_view letter_header(const record_view& letter, std::string_view name) {
  for (const header_view& one : letter.headers) {
    if (one.value && one.key.starts_with(letter_header_prefix) && one.key.substr(letter_header_prefix.size()) == name) {
      return as_text(*one.value);
    }
  }
  return {};
}

template <typename Number>
std::optional<Number> letter_number(const record_view& letter, std::string_view name) {
  const std::string_view text = letter_header(letter, name);
  Number out = 0;
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), out);
  return code == std::errc() && end == text.data() + text.size() && out >= 0 ? std::optional(out) : std::nullopt;
}

}  // namespace

bool is_dead_letter_of(const record_view& record, std::string_view group) {
  return letter_header(record, "group") == group;
}

result<job_origin> origin_of_dead_letter(const record_view& letter) {
  const std::string_view topic = letter_header(letter, "topic");
  const auto partition = letter_number<std::int32_t>(letter, "partition");
  const auto at = letter_number<std::int64_t>(letter, "offset");
  if (topic.empty() || !partition || !at) return fail(errc::malformed, "its headers don't tell where its job was");
  return job_origin{{std::string(topic), partition_id(*partition)}, offset(*at)};
}

bool has_copy_of_job(const record_view& letter) {
  return letter.key || letter.value || !job_headers(letter).empty();
}

std::vector<header_view> job_headers(const record_view& record) {
  std::vector<header_view> out;
  std::ranges::copy_if(record.headers, std::back_inserter(out),
                       [](const header_view& one) { return !one.key.starts_with(letter_header_prefix); });
  return out;
}

std::string_view queue_id_of_dead_letter(const record_view& letter) {
  return letter_header(letter, "topic.id");
}

result<const record_view*> record_finder::find(const job_origin& origin) {
  if (const record_view* const known = find_in_last_poll(origin)) return known;
  MOLDAU_TRY(assign(origin.partition));
  MOLDAU_TRY(consumer_->seek(origin.partition, origin.at).get());
  if (const auto polled = poll(origin.partition); !polled && polled.error().code != errc::offset_out_of_range) {
    return std::unexpected(polled.error());
  }
  return find_in_last_poll(origin);
}

result<record_view> record_finder::find_job(const record_view& letter, const job_origin& origin, const topic_id& queue,
                                            const config::topic_origin& copied) {
  const std::string_view named_queue = queue_id_of_dead_letter(letter);
  const bool is_of_original = std::ranges::count(copied.ancestors, named_queue, &topic_id::to_string) > 0;
  const bool is_of_queue = named_queue == queue.to_string();
  if (!named_queue.empty() && !is_of_queue && !is_of_original) {
    return fail(errc::not_found, "it has no copy of its job, and its queue has been re-created since");
  }
  MOLDAU_TRY_ASSIGN(const record_view* const job, find(origin));
  if (const auto checksum = letter_number<std::int64_t>(letter, "checksum"); checksum && job != nullptr) {
    if (*checksum == wire::job_checksum(*job)) return *job;
    return fail(errc::not_found,
                "it has no copy of its job, and another record has the job's offset, as after a restore or an unclean "
                "election");
  }
  if (job == nullptr) return fail(errc::not_found, "it has no copy of its job, and the queue no longer has the job");
  // After a failover, a copy may have its own record at the offset of a job that never arrived.
  const bool is_own_record = is_of_original && job->timestamp_ms > std::max(copied.copied_ms, letter.timestamp_ms);
  if (!is_of_queue && (is_own_record || job->timestamp_ms > letter.timestamp_ms + letter_clock_skew_ms)) {
    return fail(errc::not_found,
                "it has no copy of its job, and the record at that offset is newer than the dead letter, as in a "
                "re-created topic");
  }
  return *job;
}

result<void> record_finder::read_all(const topic_partition& partition,
                                     const std::function<void(const record_view&)>& visit) {
  MOLDAU_TRY(assign(partition));
  MOLDAU_TRY(consumer_->seek_to_beginning({partition}).get());
  do {
    MOLDAU_TRY(poll(partition));
    for (const client::record_batch& batch : last_poll_.batches) std::ranges::for_each(batch.records(), visit);
  } while (last_poll_.ends.empty());
  return {};
}

const record_view* record_finder::find_in_last_poll(const job_origin& origin) const {
  for (const client::record_batch& batch : last_poll_.batches) {
    if (batch.topic() != origin.partition.topic || batch.partition() != origin.partition.partition) continue;
    const auto found = std::ranges::lower_bound(batch.records(), origin.at, {}, &record_view::offset);
    if (found != batch.records().end() && found->offset == origin.at) return &*found;
  }
  return nullptr;
}

result<void> record_finder::assign(const topic_partition& partition) {
  if (!consumer_) {
    MOLDAU_TRY_ASSIGN(auto made, client::consumer::make(options_));
    consumer_.emplace(std::move(made));
  }
  return consumer_->assign(std::vector{partition}).get();
}

result<void> record_finder::poll(const topic_partition& partition) {
  last_poll_ = {};
  MOLDAU_TRY_ASSIGN(last_poll_, consumer_->poll(std::chrono::milliseconds(options_.client.api_timeout_ms)).get());
  if (!last_poll_.empty()) return {};
  return fail(errc::timed_out, fmt::format("{}-{} can't be read", partition.topic, partition.partition.value()));
}

}  // namespace moldau::operations
