#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "core/config/topic_origin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/core/record.hpp"
#include "moldau/core/topic_partition.hpp"

/// Finds the jobs that a share group's dead letters stand for.
namespace moldau::operations {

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

/// Empty for the letters of Apache Kafka, and of moldau 0.5 and earlier.
[[nodiscard]] std::string_view queue_id_of_dead_letter(const record_view& letter);

/// Reads records by their place.
class record_finder {
 public:
  /// `options` must have `offset_reset::none`.
  explicit record_finder(client::consumer_options options) : options_(std::move(options)) {}

  /// Null if the partition has no record there. The record is valid until the next call.
  [[nodiscard]] result<const record_view*> find(const job_origin& origin);
  /// Reads the job of a dead letter without a copy. `queue` is the id that the job's topic has now, and `copied`
  /// its origin, if a mirror or a restore has made it.
  /// Errors: `not_found` if the queue no longer has the job; the consumer's.
  [[nodiscard]] result<record_view> find_job(const record_view& letter, const job_origin& origin, const topic_id& queue,
                                             const config::topic_origin& copied);
  /// Passes each of a partition's records to `visit`.
  [[nodiscard]] result<void> read_all(const topic_partition& partition,
                                      const std::function<void(const record_view&)>& visit);

 private:
  [[nodiscard]] const record_view* find_in_last_poll(const job_origin& origin) const;
  [[nodiscard]] result<void> assign(const topic_partition& partition);
  [[nodiscard]] result<void> poll(const topic_partition& partition);

  client::consumer_options options_;
  std::optional<client::consumer> consumer_;
  /// Neighbouring letters tend to have neighbouring jobs.
  client::polled last_poll_;
};

}  // namespace moldau::operations
