#include "admin/operations/redrive.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "admin/operations/dead_letter.hpp"
#include "admin/operations/group_offsets.hpp"
#include "admin/operations/redrive_progress.hpp"

namespace moldau::operations {
namespace {

/// Bounds the memory for finding a job's second dead letter, which follows its first one closely.
constexpr std::size_t redrive_origins_max = 100'000;

result<std::string> find_dead_letter_topic(client::admin& admin, const std::string& group) {
  const client::config_resource resource{.type = client::resource_type::group, .name = group};
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_configs({resource}).get());
  MOLDAU_TRY_ASSIGN(const auto entries, described.at(resource));
  const auto found = std::ranges::find(entries, "errors.deadletterqueue.topic.name", &client::config_entry::name);
  if (found != entries.end() && !found->value.value_or("").empty()) return *found->value;
  return fail(errc::invalid_argument,
              fmt::format("group '{}' has no errors.deadletterqueue.topic.name: name the topic with --from", group));
}

/// The partitions that the group reads. The headers alone must not direct this user's writes to any topic.
struct group_queues {
  std::set<topic_partition> partitions;
  client::outcomes<std::string, client::described_topic> topics;
  std::map<std::string, config::topic_origin> origins;
};

/// All of it outlives a run.
struct redrive_tools {
  client::consumer& letters;
  client::producer& producer;
  record_finder& records;
  redrive_progress& progress;
  const group_queues& queues;
  std::chrono::milliseconds timeout;
  client::admin& admin;
};

/// One pass over the dead letters.
class redrive {
 public:
  enum class mode : std::uint8_t { check, count, execute };

  redrive(const redrive_request& told, redrive_tools tools, mode how)
      : told_(told), choice_(told.choice), tools_(tools), mode_(how), left_(told.count.value_or(UINT64_MAX)) {}

  /// Ends with the letters that existed at the start, because jobs that fail again get new ones.
  result<void> run() {
    MOLDAU_TRY(start_partitions());
    while (!ends_.empty() && left_ > 0) {
      if (!told_.discard) MOLDAU_TRY(tools_.progress.check_gaps());
      MOLDAU_TRY_ASSIGN(const auto polled, tools_.letters.poll(tools_.timeout).get());
      if (polled.empty()) return fail(errc::timed_out, "the dead letters can't be read");
      result<void> handled;
      for (const client::record_batch& batch : polled.batches) {
        if (handled) handled = handle_batch(batch);
      }
      // Also after an error, so that the next run doesn't repeat the jobs that were sent.
      const result<void> saved = save_progress();
      MOLDAU_TRY(handled);
      MOLDAU_TRY(saved);
      MOLDAU_TRY(drop_finished_partitions());
    }
    return {};
  }

  [[nodiscard]] const std::map<std::string, std::uint64_t>& jobs_by_topic() const { return jobs_by_topic_; }
  [[nodiscard]] std::uint64_t skipped() const { return skipped_; }
  [[nodiscard]] std::vector<std::string> unmatched_letters() const {
    return left_ > 0 ? choice_.unmatched() : std::vector<std::string>();
  }

 private:
  /// A record of the dead-letter topic that counts as handled once its job, if it has one, is delivered.
  struct pending_letter {
    job_origin place;
    /// The records from here to `place` aren't this group's, and are handled with it.
    offset first;
    std::int64_t timestamp_ms = 0;
    bool is_of_group = true;
    /// The job's topic; empty if the record adds no job.
    std::string topic = {};
    std::optional<async<client::delivery>> sent = {};
  };

  result<void> start_partitions() {
    std::vector<topic_partition> partitions;
    for (const auto& [partition, end] : tools_.progress.ends()) partitions.push_back(partition);
    MOLDAU_TRY_ASSIGN(const auto log_starts, tools_.letters.beginning_offsets(partitions).get());
    for (const auto& [partition, end] : tools_.progress.ends()) {
      const offset start = told_.again ? log_starts.at(partition) : tools_.progress.first_unhandled(partition);
      if (start >= end) continue;
      ends_[partition] = end;
      after_own_letter_[partition] = start;
    }
    MOLDAU_TRY(tools_.letters.unsubscribe().get());
    return ends_.empty() ? result<void>() : tools_.letters.assign(after_own_letter_).get();
  }

  result<void> drop_finished_partitions() {
    for (auto end = ends_.begin(); end != ends_.end();) {
      MOLDAU_TRY_ASSIGN(const offset position, tools_.letters.position(end->first).get());
      if (position >= end->second) MOLDAU_TRY(tools_.letters.pause({end->first}).get());
      end = position >= end->second ? ends_.erase(end) : std::next(end);
    }
    return {};
  }

  result<void> handle_batch(const client::record_batch& batch) {
    const topic_partition partition{batch.topic(), batch.partition()};
    const auto end = ends_.find(partition);
    for (const record_view& letter : batch) {
      if (end == ends_.end() || letter.offset >= end->second || left_ == 0) break;
      offset& after_own_letter = after_own_letter_.at(partition);
      // Letters that are deleted during the run aren't handled.
      after_own_letter = std::max(after_own_letter, std::min(batch.log_start_offset(), letter.offset));
      pending_letter next{.place = {partition, letter.offset},
                          .first = after_own_letter,
                          .timestamp_ms = letter.timestamp_ms,
                          .is_of_group = is_dead_letter_of(letter, told_.group)};
      if (next.is_of_group) after_own_letter = letter.offset + 1;
      if (next.is_of_group && (told_.again || !tools_.progress.is_handled(partition, letter.offset))) {
        if (!choice_.chooses(next.place, letter.timestamp_ms)) continue;
        if (const auto taken = told_.discard ? discard_job(letter, next) : send_job(letter, next); !taken) {
          MOLDAU_TRY(skip_or_fail(next.place, taken.error()));
          continue;
        }
      }
      pending_.push_back(std::move(next));
    }
    return {};
  }

  result<void> discard_job(const record_view& letter, pending_letter& into) {
    const auto origin = origin_of_dead_letter(letter);
    into.topic = origin ? origin->partition.topic : "-";
    --left_;
    return {};
  }

  result<void> send_job(const record_view& letter, pending_letter& into) {
    MOLDAU_TRY_ASSIGN(const job_origin origin, origin_of_dead_letter(letter));
    const std::string& topic = origin.partition.topic;
    if (!tools_.queues.partitions.contains(origin.partition)) {
      MOLDAU_TRY(check_visible(topic));
      return fail(errc::not_found,
                  fmt::format("the group doesn't read {}-{}", topic, origin.partition.partition.value()));
    }
    const auto& queue = tools_.queues.topics.at(topic);
    MOLDAU_TRY(queue);
    const auto& rights = queue->authorized_operations;
    if (!rights.empty() && std::ranges::find(rights, client::acl_operation::write) == rights.end()) {
      return fail(errc::topic_authorization_failed, fmt::format("this user may not write to the queue '{}'", topic));
    }
    MOLDAU_TRY_ASSIGN(const record_view job,
                      has_copy_of_job(letter)
                          ? result<record_view>(letter)
                          : tools_.records.find_job(letter, origin, queue->id, tools_.queues.origins.at(topic)));
    if (is_repeated(origin, letter, job)) return {};
    --left_;
    into.topic = topic;
    if (mode_ != mode::execute) return {};
    const std::vector<header_view> headers = job_headers(job);
    into.sent.emplace(tools_.producer.send({.topic = topic,
                                            .partition = origin.partition.partition,
                                            .key = job.key,
                                            .value = job.value,
                                            .headers = headers}));
    return {};
  }

  /// Brokers leave a topic that this user may not describe out of the group's offsets.
  result<void> check_visible(const std::string& topic) {
    if (!visible_topics_.insert(topic).second) return {};
    MOLDAU_TRY_ASSIGN(const auto described, tools_.admin.describe_topics({topic}).get());
    const auto& queue = described.at(topic);
    if (queue || queue.error().code != errc::topic_authorization_failed) return {};
    return fail(errc::topic_authorization_failed,
                fmt::format("this user has no right on the queue '{}': it needs Write, and Read for letters without a "
                            "copy of their job",
                            topic));
  }

  /// After a failover, a job can have two dead letters. For letters without the queue's id, the value tells a
  /// re-created topic's job from it.
  bool is_repeated(const job_origin& origin, const record_view& letter, const record_view& job) {
    if (seen_.size() >= redrive_origins_max) seen_.clear();
    const std::size_t hash = std::hash<std::string_view>()(as_text(job.value.value_or(bytes_view())));
    const std::string_view queue_id = queue_id_of_dead_letter(letter);
    const auto [known, is_new] = seen_.try_emplace(std::pair(origin, hash), queue_id);
    if (is_new) return false;
    return queue_id.empty() || known->second.empty() || std::exchange(known->second, queue_id) == queue_id;
  }

  /// A letter that can't be sent must not block the later ones. The next run tries it again.
  result<void> skip_or_fail(const job_origin& letter, const error& why) {
    if (why.code != errc::not_found && why.code != errc::malformed && why.code != errc::message_too_large &&
        why.code != errc::invalid_record) {
      return std::unexpected(why);
    }
    ++skipped_;
    if (mode_ == mode::check) return {};
    told_.note(fmt::format("the dead letter at offset {} of {}-{} is skipped: {}", letter.at.value(),
                           letter.partition.topic, letter.partition.partition.value(), why.message));
    return {};
  }

  /// Only after the queues have the jobs, so an interruption repeats some, and loses none.
  result<void> save_progress() {
    result<void> out;
    for (pending_letter& one : std::exchange(pending_, {})) {
      if (one.sent) {
        if (const auto sent = std::move(*one.sent).get(); !sent) {
          if (out) out = skip_or_fail(one.place, sent.error());
          continue;
        }
      }
      if (!one.topic.empty()) ++jobs_by_topic_[one.topic];
      // Other groups' letters are remembered only where they add no range.
      if (mode_ == mode::execute &&
          (one.is_of_group || tools_.progress.first_unhandled(one.place.partition) >= one.first)) {
        tools_.progress.mark_handled(one.place.partition, one.first, one.place.at, one.timestamp_ms);
      }
    }
    if (mode_ == mode::execute) MOLDAU_TRY(tools_.progress.save());
    return out;
  }

  const redrive_request& told_;
  letter_choice choice_;
  redrive_tools tools_;
  mode mode_;
  std::uint64_t left_;
  /// Of the partitions that have unread letters.
  std::map<topic_partition, offset> ends_;
  /// The offset after the group's last letter so far, or where the reading began.
  std::map<topic_partition, offset> after_own_letter_;
  std::vector<pending_letter> pending_;
  /// The queue's id, by a job's place and the hash of its value.
  std::map<std::pair<job_origin, std::size_t>, std::string> seen_;
  std::set<std::string> visible_topics_;
  std::map<std::string, std::uint64_t> jobs_by_topic_;
  std::uint64_t skipped_ = 0;
};

result<group_queues> find_queues(client::admin& admin, const std::string& group) {
  MOLDAU_TRY_ASSIGN(const auto starts, share_start_offsets(admin, group));
  group_queues out;
  std::vector<std::string> names;
  for (const auto& [partition, start] : starts) {
    out.partitions.insert(partition);
    if (names.empty() || names.back() != partition.topic) names.push_back(partition.topic);
  }
  if (names.empty()) return out;
  std::vector<client::config_resource> resources;
  for (const std::string& name : names) resources.push_back({.name = name});
  MOLDAU_TRY_ASSIGN(const auto settings, admin.describe_configs(std::move(resources)).get());
  for (const auto& [resource, entries] : settings) {
    config::topic_origin& origin = out.origins[resource.name];
    for (const client::config_entry& one : entries.value_or(std::vector<client::config_entry>())) {
      if (one.name == config::origin_property)
        origin = config::topic_origin::parse(one.value.value_or("")).value_or(origin);
    }
  }
  MOLDAU_TRY_ASSIGN(out.topics, admin.describe_topics(std::move(names), {.authorized_operations = true}).get());
  return out;
}

result<void> check_letters_exist(const redrive& done) {
  const std::vector<std::string> unmatched = done.unmatched_letters();
  if (unmatched.empty()) return {};
  return fail(
      errc::not_found,
      fmt::format("--letter {} names no unsent letter of this group; --again includes sent ones", unmatched.front()));
}

}  // namespace

result<redrive_outcome> redrive_dead_letters(client::admin& admin, redrive_clients options,
                                             const redrive_request& told) {
  const std::string& group = told.group;
  MOLDAU_TRY_ASSIGN(const std::string topic, told.dead_letter_topic ? result<std::string>(*told.dead_letter_topic)
                                                                    : find_dead_letter_topic(admin, group));
  MOLDAU_TRY_ASSIGN(const auto topics, admin.describe_topics({topic}).get());
  MOLDAU_TRY_ASSIGN(const auto described, topics.at(topic));
  MOLDAU_TRY_ASSIGN(const group_queues queues, find_queues(admin, group));

  const std::chrono::milliseconds timeout(options.jobs.client.api_timeout_ms);
  MOLDAU_TRY_ASSIGN(auto letters, client::consumer::make(std::move(options.letters)));
  MOLDAU_TRY_ASSIGN(auto producer, client::producer::make(std::move(options.producer)));
  record_finder records(std::move(options.jobs));
  redrive_progress progress(group, described, admin, letters, producer, records);
  MOLDAU_TRY(progress.load(told.note));
  const redrive_tools tools{letters, producer, records, progress, queues, timeout, admin};
  if (told.execute) {
    // A pass without writes finds a missing right or a wrong --letter before the first job is sent.
    redrive check(told, tools, redrive::mode::check);
    MOLDAU_TRY(check.run());
    MOLDAU_TRY(check_letters_exist(check));
    MOLDAU_TRY(progress.prepare_to_save());
  }
  redrive work(told, tools, told.execute ? redrive::mode::execute : redrive::mode::count);
  result<void> done = work.run();
  if (done) done = check_letters_exist(work);
  return redrive_outcome{.jobs_by_topic = work.jobs_by_topic(), .skipped = work.skipped(), .end = std::move(done)};
}

}  // namespace moldau::operations
