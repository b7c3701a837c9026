#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "moldau/core/record.hpp"
#include "moldau/core/topic_partition.hpp"

/// Finds the jobs that a share group's dead letters stand for.
namespace moldau::cli {

/// The place of a dead letter's job.
struct job_origin {
  topic_partition partition;
  offset at;

  friend auto operator<=>(const job_origin&, const job_origin&) = default;
};

[[nodiscard]] bool is_dead_letter_of(const record_view& record, std::string_view group);
/// Errors: `malformed`.
[[nodiscard]] result<job_origin> origin_of_dead_letter(const record_view& letter);
/// Whether the letter has its job's key, value and headers.
[[nodiscard]] bool has_copy_of_job(const record_view& letter);
/// Without those that a dead letter adds.
[[nodiscard]] std::vector<header_view> job_headers(const record_view& record);

/// Reads the jobs of dead letters without a copy from their queues.
class original_job_reader {
 public:
  explicit original_job_reader(client::consumer_options options) : options_(std::move(options)) {}

  /// The record is valid until the next call. Errors: `not_found` if the queue no longer has the job; the consumer's.
  [[nodiscard]] result<record_view> read(const job_origin& origin, std::int64_t letter_timestamp_ms);

 private:
  [[nodiscard]] const record_view* find_in_last_poll(const job_origin& origin) const;
  [[nodiscard]] result<void> poll_from(const job_origin& origin);

  client::consumer_options options_;
  std::optional<client::consumer> consumer_;
  /// Neighbouring letters tend to have neighbouring jobs.
  client::polled last_poll_;
};

}  // namespace moldau::cli
