// `moldau group redrive`: sends a share group's dead letters back to their queues.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>

#include "cli/admin/dead_letter.hpp"
#include "cli/admin/share_group.hpp"
#include "cli/commands.hpp"
#include "cli/io/io.hpp"
#include "cli/io/io_progress.hpp"
#include "cli/text/json_text.hpp"
#include "cli/text/table.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::cli {
namespace {

/// The consumer group with this prefix remembers which dead letters have been handled.
constexpr std::string_view redrive_group_prefix = "moldau-redrive-";
/// The queue's own limit decides about a job's size, up to this one.
constexpr std::string_view redrive_request_bytes = "33554432";
/// Bounds the memory for finding a job's second dead letter, which follows its first one closely.
constexpr std::size_t redrive_origins_max = 100'000;

struct redrive_clients {
  client::consumer_options letters;
  client::consumer_options jobs;
  client::producer_options producer;
};

result<redrive_clients> read_redrive_options(const context& in, const std::string& group) {
  MOLDAU_TRY_ASSIGN(client::properties given, in.client_properties());
  if (given.contains("group.id")) return fail(errc::invalid_argument, "-X group.id has no effect here");
  given["allow.auto.create.topics"] = "false";
  given.try_emplace("max.request.size", redrive_request_bytes);
  redrive_clients out;
  options_reader reader;
  reader.read(given, out.jobs, {{"auto.offset.reset", "none"}, {"enable.auto.commit", "false"}});
  reader.read(given, out.letters,
              {{"group.id", std::string(redrive_group_prefix) + group},
               {"auto.offset.reset", "earliest"},
               {"enable.auto.commit", "false"}});
  reader.read(given, out.producer);
  MOLDAU_TRY(reader.finish());
  return out;
}

result<std::string> find_dead_letter_topic(client::admin& admin, const std::string& group) {
  const client::config_resource resource{.type = client::resource_type::group, .name = group};
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_configs({resource}).get());
  MOLDAU_TRY_ASSIGN(const auto entries, described.at(resource));
  const auto found = std::ranges::find(entries, "errors.deadletterqueue.topic.name", &client::config_entry::name);
  if (found != entries.end() && !found->value.value_or("").empty()) return *found->value;
  return fail(errc::invalid_argument,
              fmt::format("group '{}' has no errors.deadletterqueue.topic.name: name the topic with --from", group));
}

class redrive {
 public:
  redrive(const group_arguments& told, std::set<topic_partition> queues, client::consumer letters,
          client::producer producer, client::consumer_options of_jobs)
      : told_(told),
        queues_(std::move(queues)),
        timeout_(of_jobs.client.api_timeout_ms),
        letters_(std::move(letters)),
        producer_(std::move(producer)),
        originals_(std::move(of_jobs)),
        left_(told.count.value_or(UINT64_MAX)) {}

  /// Ends with the letters that exist now, because jobs that fail again get new ones.
  result<void> run(const std::vector<topic_partition>& partitions) {
    MOLDAU_TRY(letters_.assign(partitions).get());
    MOLDAU_TRY_ASSIGN(ends_, letters_.end_offsets(partitions).get());
    MOLDAU_TRY_ASSIGN(const auto starts, letters_.beginning_offsets(partitions).get());
    MOLDAU_TRY_ASSIGN(const auto committed, letters_.committed(partitions).get());
    for (const auto& [partition, start] : starts) {
      const auto done = committed.find(partition);
      const bool is_valid = done != committed.end() && done->second.offset <= ends_.at(partition);
      MOLDAU_TRY(letters_.seek(partition, is_valid ? std::max(done->second.offset, start) : start).get());
    }
    MOLDAU_TRY(drop_finished_partitions());
    while (!ends_.empty() && left_ > 0) {
      MOLDAU_TRY_ASSIGN(const auto polled, letters_.poll(timeout_).get());
      if (polled.empty()) return fail(errc::timed_out, "the dead letters can't be read");
      for (const client::record_batch& batch : polled.batches) MOLDAU_TRY(handle_batch(batch));
      MOLDAU_TRY(commit_progress());
      MOLDAU_TRY(drop_finished_partitions());
    }
    return {};
  }

  [[nodiscard]] const std::map<std::string, std::uint64_t>& jobs_by_topic() const { return jobs_by_topic_; }
  [[nodiscard]] std::uint64_t skipped() const { return skipped_; }

 private:
  struct pending_job {
    job_origin letter;
    std::string topic;
    async<client::delivery> sent;
  };

  result<void> drop_finished_partitions() {
    for (auto end = ends_.begin(); end != ends_.end();) {
      MOLDAU_TRY_ASSIGN(const offset position, letters_.position(end->first).get());
      if (position >= end->second) MOLDAU_TRY(letters_.pause({end->first}).get());
      end = position >= end->second ? ends_.erase(end) : std::next(end);
    }
    return {};
  }

  result<void> handle_batch(const client::record_batch& batch) {
    const topic_partition partition{batch.topic(), batch.partition()};
    const auto end = ends_.find(partition);
    for (const record_view& letter : batch) {
      if (end == ends_.end() || letter.offset >= end->second || left_ == 0) break;
      if (is_dead_letter_of(letter, told_.names.front())) {
        const job_origin place{partition, letter.offset};
        if (const auto sent = send_job(place, letter); !sent) MOLDAU_TRY(skip_or_fail(place, sent.error()));
      }
      handled_[partition] = {.offset = letter.offset + 1};
    }
    return {};
  }

  result<void> send_job(const job_origin& place, const record_view& letter) {
    MOLDAU_TRY_ASSIGN(const job_origin origin, origin_of_dead_letter(letter));
    if (!queues_.contains(origin.partition)) {
      return fail(errc::not_found, fmt::format("the group doesn't read {}-{}", printable(origin.partition.topic),
                                               origin.partition.partition.value()));
    }
    MOLDAU_TRY_ASSIGN(const record_view job, has_copy_of_job(letter) ? result<record_view>(letter)
                                                                     : originals_.read(origin, letter.timestamp_ms));
    if (is_repeated(origin, job)) return {};
    --left_;
    if (!told_.execute) {
      ++jobs_by_topic_[origin.partition.topic];
      return {};
    }
    const std::vector<header_view> headers = job_headers(job);
    pending_.push_back({place, origin.partition.topic,
                        producer_.send({.topic = origin.partition.topic,
                                        .partition = origin.partition.partition,
                                        .key = job.key,
                                        .value = job.value,
                                        .headers = headers})});
    return {};
  }

  /// After a failover, a job can have two dead letters. Its value tells it from a re-created topic's job.
  bool is_repeated(const job_origin& origin, const record_view& job) {
    if (seen_.size() >= redrive_origins_max) seen_.clear();
    const std::size_t hash = std::hash<std::string_view>()(as_text(job.value.value_or(bytes_view())));
    return !seen_.emplace(origin, hash).second;
  }

  /// A letter that can never be sent must not block the later ones.
  result<void> skip_or_fail(const job_origin& letter, const error& why) {
    if (why.code != errc::not_found && why.code != errc::malformed && why.code != errc::message_too_large) {
      return std::unexpected(why);
    }
    ++skipped_;
    io::note(fmt::format("the dead letter at offset {} of {}-{} is skipped: {}", letter.at.value(),
                         letter.partition.topic, letter.partition.partition.value(), why.message));
    return {};
  }

  /// Only after the queues have the jobs, so an interruption repeats some, and loses none.
  result<void> commit_progress() {
    for (pending_job& one : std::exchange(pending_, {})) {
      if (const auto sent = std::move(one.sent).get(); sent) {
        ++jobs_by_topic_[one.topic];
      } else {
        MOLDAU_TRY(skip_or_fail(one.letter, sent.error()));
      }
    }
    if (!told_.execute || handled_.empty()) return {};
    return letters_.commit(std::exchange(handled_, {})).get();
  }

  const group_arguments& told_;
  std::set<topic_partition> queues_;
  std::chrono::milliseconds timeout_;
  client::consumer letters_;
  client::producer producer_;
  original_job_reader originals_;
  std::uint64_t left_;
  /// Of the partitions that have unread letters.
  std::map<topic_partition, offset> ends_;
  std::map<topic_partition, client::committed_offset> handled_;
  std::vector<pending_job> pending_;
  std::set<std::pair<job_origin, std::size_t>> seen_;
  std::map<std::string, std::uint64_t> jobs_by_topic_;
  std::uint64_t skipped_ = 0;
};

void print_redrive(const context& in, const redrive& done, bool is_executed) {
  json topics = json::array();
  table rows({"TOPIC", is_executed ? "SENT" : "WOULD SEND"});
  for (const auto& [topic, count] : done.jobs_by_topic()) {
    topics.push_back({{"topic", topic}, {"jobs", count}});
    rows.add({topic, std::to_string(count)});
  }
  if (in.output == output_form::json) {
    return print_json({{"topics", std::move(topics)}, {"skipped", done.skipped()}, {"done", is_executed}});
  }
  fmt::print("{}", rows.to_text());
  if (!is_executed) io::tell("nothing was sent yet: add --execute to do it\n");
}

result<int> run_redrive(const context& in, const group_arguments& told) {
  const std::string& group = told.names.front();
  MOLDAU_TRY_ASSIGN(redrive_clients options, read_redrive_options(in, group));
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(options.jobs.client));
  MOLDAU_TRY(require_share_group(admin, group));
  MOLDAU_TRY_ASSIGN(const std::string topic, told.dead_letter_topic ? result<std::string>(*told.dead_letter_topic)
                                                                    : find_dead_letter_topic(admin, group));
  MOLDAU_TRY_ASSIGN(const auto topics, admin.describe_topics({topic}).get());
  MOLDAU_TRY_ASSIGN(const auto described, topics.at(topic));
  std::vector<topic_partition> partitions;
  for (const auto& one : described.partitions) partitions.push_back({topic, one.id});
  // The headers alone must not direct this user's writes to any topic.
  MOLDAU_TRY_ASSIGN(const auto starts, share_start_offsets(admin, group));
  std::set<topic_partition> queues;
  for (const auto& [partition, start] : starts) queues.insert(partition);

  MOLDAU_TRY_ASSIGN(auto letters, client::consumer::make(std::move(options.letters)));
  MOLDAU_TRY_ASSIGN(auto producer, client::producer::make(std::move(options.producer)));
  redrive work(told, std::move(queues), std::move(letters), std::move(producer), std::move(options.jobs));
  const auto done = work.run(partitions);
  print_redrive(in, work, told.execute);
  MOLDAU_TRY(done);
  return work.skipped() == 0 ? exit_ok : exit_failed;
}

}  // namespace

int group_redrive(const context& in, const group_arguments& told) {
  const auto code = run_redrive(in, told);
  return code ? *code : report(in, code.error());
}

}  // namespace moldau::cli
