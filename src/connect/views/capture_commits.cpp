#include "connect/views/capture_commits.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/values/commit_marks.hpp"
#include "moldau/client/consumer.hpp"

namespace moldau::connect {
namespace {

constexpr std::chrono::milliseconds commit_ends_interval{100};
/// Finds added partitions and other producers' records, and repeats what has failed.
constexpr std::chrono::seconds commit_refresh_interval{5};
/// The task sends nothing while it lists the ends, so it does so for at most this part of its time.
constexpr int commit_ends_share = 20;
/// The task's report for a poll in the middle of a snapshot.
constexpr std::int64_t unfinished_snapshot = -1;

}  // namespace

capture_commits::~capture_commits() {
  if (producer_) static_cast<void>(producer_->close(1000).get());
}

bool capture_commits::take_report(const value& report) {
  const value& count = report["moldau.whole.records"];
  if (count.is_null()) return false;
  whole_records_ = count.integer();
  topic_set unfinished;
  for (const value& topic : report["moldau.unfinished.topics"].items()) unfinished.emplace(topic.text());
  has_new_records_ |= unfinished != unfinished_sources_;
  unfinished_sources_ = std::move(unfinished);
  return true;
}

capture_commits::topic_set capture_commits::find_unfinished_topics() const {
  topic_set out;
  for (const std::string& source : unfinished_sources_) {
    bool is_known = topics_.contains(source) || earlier_topics_.contains(source);
    out.insert(source);
    for (const auto& [to, from] : routes_) {
      if (from != source) continue;
      is_known = true;
      out.insert(to);
    }
    // Until its first record shows otherwise, a transform may send the table to any topic.
    if (!is_known && !detail::trim(settings({}, env_.config).text("transforms")).empty()) {
      out.insert_range(topics_);
      out.insert_range(earlier_topics_);
    }
  }
  return out;
}

void capture_commits::before_record(client::producer& sender) {
  if (whole_records_ == polled_records_++) note_ends_if_due(sender);
  has_new_records_ = true;
}

void capture_commits::note_ends_if_due(client::producer& sender) {
  const executor::time_point began = env_.now();
  if (began < next_ends_ || (!has_new_records_ && began < next_refresh_)) return;
  const bool was_open = producer_.has_value();
  const result<void> done = note_ends(sender);
  const auto pause = was_open ? (env_.now() - began) * commit_ends_share : executor::time_point::duration();
  next_ends_ = began + std::clamp<executor::time_point::duration>(pause, commit_ends_interval, std::chrono::seconds(1));
  has_new_records_ = !done;
  if (done) return;
  next_ends_ = env_.now() + commit_refresh_interval;
  if (!env_.wishes->is_stopping() && !std::exchange(has_warned_, true)) {
    env_.say(severity::warning, fmt::format("views can't learn from the topic {} where its transactions end: {}",
                                            values::capture_commits_topic, done.error().message));
  }
}

void capture_commits::after_poll(client::producer& sender, bool is_committed) {
  const bool is_in_snapshot = whole_records_ == unfinished_snapshot;
  // A view of the snapshot's next table must learn to wait before it reads.
  if ((is_in_snapshot || !unfinished_sources_.empty()) && listed_topics_ != topics_.size() && !has_warned_)
    next_ends_ = {};
  if (is_in_snapshot || whole_records_ == polled_records_) note_ends_if_due(sender);
  whole_records_.reset();
  polled_records_ = 0;
  if (is_committed && has_unwritten_ends_) write_ends();
}

void capture_commits::reset() {
  whole_records_.reset();
  polled_records_ = 0;
  if (std::exchange(has_unwritten_ends_, false)) ends_.clear();
}

result<void> capture_commits::note_ends(client::producer& sender) {
  if (delivery_ && delivery_->is_ready()) {
    const auto written = std::exchange(delivery_, std::nullopt)->get();
    if (!written) ends_.clear();
    MOLDAU_TRY(written);
  }
  if (!producer_) MOLDAU_TRY(open());
  const bool is_in_snapshot = whole_records_ == unfinished_snapshot;
  if (!is_in_snapshot) MOLDAU_TRY(wait(sender.flush()));
  // After a failed record, the task ends or reads again.
  if (has_failed_()) return {};
  if (env_.now() >= next_refresh_ || listed_topics_ != topics_.size()) MOLDAU_TRY(list_partitions());
  if (partitions_.empty()) return {};
  const std::int64_t now_ms = env_.wall_ms();
  positions ends;
  if (is_in_snapshot) {
    // No view reads beyond this cut, so all wait for the one after the snapshot.
    for (const topic_partition& partition : partitions_) ends[partition] = offset(0);
    has_unwritten_ends_ |= std::exchange(ends_, ends) != ends;
    ends_ms_ = now_ms;
    return {};
  }
  std::map<topic_partition, client::offset_spec> wanted;
  for (const topic_partition& partition : partitions_) wanted.emplace(partition, client::offset_spec::latest());
  MOLDAU_TRY_ASSIGN(const auto listed,
                    wait(admin_->list_offsets(std::move(wanted), client::isolation::read_uncommitted)));
  const topic_set unfinished = find_unfinished_topics();
  for (const auto& [partition, found] : listed) {
    if (!found) next_refresh_ = {};
    MOLDAU_TRY(found);
    // Only the views of that table wait for the end of its snapshot.
    ends[partition] = unfinished.contains(partition.topic) ? offset(0) : found->offset;
    // Another connector has taken that topic over.
    const auto known = ends_.find(partition);
    const bool has_moved = known != ends_.end() && known->second != offset(0) && known->second != found->offset;
    if (has_moved && !topics_.contains(partition.topic) && earlier_topics_.erase(partition.topic) > 0)
      next_refresh_ = {};
  }
  if (ends == ends_) return {};
  ends_ = std::move(ends);
  ends_ms_ = now_ms;
  has_unwritten_ends_ = true;
  return {};
}

result<void> capture_commits::list_partitions() {
  std::set<std::string> names = earlier_topics_;
  names.insert_range(topics_);
  partitions_.clear();
  if (!names.empty()) {
    MOLDAU_TRY_ASSIGN(const auto described, wait(admin_->describe_topics({names.begin(), names.end()})));
    for (const auto& [name, topic] : described) {
      if (!topic && topic.error().code == errc::unknown_topic_or_partition) continue;
      MOLDAU_TRY(topic);
      for (const client::described_partition& partition : topic->partitions)
        partitions_.push_back({name, partition.id});
    }
  }
  listed_topics_ = topics_.size();
  next_refresh_ = env_.now() + commit_refresh_interval;
  return {};
}

/// The text is that of a `views::cut`.
void capture_commits::write_ends() {
  has_unwritten_ends_ = false;
  auto read = nlohmann::json::object();
  std::set<std::string> names;
  for (const auto& [partition, end] : ends_) {
    read[partition.topic][partition.partition.value()] = end.value();
    names.insert(partition.topic);
  }
  const std::string text = nlohmann::json{{"read", read}, {"captured", names}, {"caught_up_ms", ends_ms_}}.dump();
  const header_view header{values::commit_header, as_bytes(text)};
  delivery_ = producer_->send({.topic = values::capture_commits_topic,
                               .partition = partition_id(0),
                               .key = as_bytes(env_.id.connector),
                               .value = bytes_view(as_bytes(std::string_view("{}"))),
                               .headers = {&header, 1}});
}

result<void> capture_commits::open() {
  MOLDAU_TRY_ASSIGN(auto options, env_.worker->producer_options(env_.id, env_.config, "connector-commits-"));
  MOLDAU_TRY_ASSIGN(admin_, client::admin::make(options.client));
  const std::string topic(values::capture_commits_topic);
  MOLDAU_TRY_ASSIGN(const auto described, wait(admin_->describe_topics({topic})));
  if (described.at(topic)) {
    MOLDAU_TRY(read_earlier_topics());
  } else if (described.at(topic).error().code != errc::unknown_topic_or_partition) {
    return std::unexpected(described.at(topic).error());
  } else {
    MOLDAU_TRY_ASSIGN(const client::described_cluster cluster, wait(admin_->describe_cluster()));
    const client::new_topic wanted{
        .name = topic,
        .partitions = 1,
        .replication_factor = static_cast<std::int16_t>(std::min<std::size_t>(3, cluster.nodes.size())),
        .configs = {{"cleanup.policy", "compact"}, {"segment.ms", "600000"}}};
    MOLDAU_TRY_ASSIGN(const auto outcomes, wait(admin_->create_topics({wanted})));
    const auto& made = outcomes.at(topic);
    if (!made && made.error().code != errc::topic_already_exists) return std::unexpected(made.error());
  }
  MOLDAU_TRY_ASSIGN(producer_, client::producer::make({.client = std::move(options.client), .linger_ms = 0}));
  return {};
}

result<void> capture_commits::read_earlier_topics() {
  MOLDAU_TRY_ASSIGN(auto options, env_.worker->producer_options(env_.id, env_.config, "connector-commits-"));
  MOLDAU_TRY_ASSIGN(client::consumer consumer, client::consumer::make({.client = std::move(options.client),
                                                                       .auto_commit = false,
                                                                       .fetch_max_wait_ms = 10,
                                                                       .allow_auto_create_topics = false}));
  const topic_partition partition{std::string(values::capture_commits_topic), partition_id(0)};
  MOLDAU_TRY(wait(consumer.assign(std::vector{partition})));
  MOLDAU_TRY_ASSIGN(const auto ends, wait(consumer.end_offsets({partition})));
  std::string last;
  while (!env_.wishes->is_stopping()) {
    MOLDAU_TRY_ASSIGN(const offset position, wait(consumer.position(partition)));
    if (position >= ends.at(partition)) break;
    MOLDAU_TRY_ASSIGN(const client::polled polled, wait(consumer.poll(commit_ends_interval)));
    for (const client::record_batch& batch : polled.batches) {
      for (const record_view& record : batch) {
        if (as_text(record.key.value_or(bytes_view())) == env_.id.connector)
          last = record.headers.empty() ? "" : as_text(record.headers[0].value.value_or(bytes_view()));
      }
    }
  }
  const auto parsed = nlohmann::json::parse(last, nullptr, false);
  if (!parsed.is_object() || !parsed.contains("read")) return {};
  for (const auto& [topic, offsets] : parsed.at("read").items()) earlier_topics_.insert(topic);
  return {};
}

}  // namespace moldau::connect
