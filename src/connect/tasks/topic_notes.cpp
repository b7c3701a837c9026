#include "connect/tasks/topic_notes.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "connect/retention.hpp"

namespace moldau::connect {
namespace {

constexpr std::chrono::seconds first_note_delay{2};
constexpr std::chrono::seconds note_check_interval{5};
/// Another task of the source may fill the topic. Each check makes a new connection.
constexpr std::chrono::seconds empty_topic_interval{60};

}  // namespace

result<bool> has_had_records(task_status& status, client::admin& admin, std::vector<std::string> topics) {
  if (topics.empty()) return false;
  MOLDAU_TRY_ASSIGN(const auto described,
                    status.wait(admin.describe_topics(std::move(topics)), stall::brokers, "the brokers"));
  std::map<topic_partition, client::offset_spec> asked;
  for (const auto& [name, topic] : described) {
    if (!topic && topic.error().code != errc::unknown_topic_or_partition) return std::unexpected(topic.error());
    for (std::int32_t i = 0; topic && i < std::ssize(topic->partitions); ++i) {
      asked[{name, partition_id(i)}] = client::offset_spec::latest();
    }
  }
  if (asked.empty()) return false;
  MOLDAU_TRY_ASSIGN(const auto ends, status.wait(admin.list_offsets(std::move(asked)), stall::brokers, "the brokers"));
  for (const auto& [partition, end] : ends) {
    if (!end) return std::unexpected(end.error());
    if (end->offset.value() > 0) return true;
  }
  return false;
}

void sink_topic_notes::start(client::admin& admin, std::vector<std::string> topics) {
  const auto described = status_.wait(admin.describe_topics(std::move(topics)), stall::brokers, "the brokers");
  if (!described) return;
  for (const auto& [name, topic] : *described) {
    if (!topic && topic.error().code == errc::unknown_topic_or_partition) missing_.push_back(name);
  }
  publish();
}

void sink_topic_notes::add_batch(const topic_partition& partition, std::int64_t last_offset) {
  last_offsets_[partition] = last_offset;
  if (std::erase(missing_, partition.topic) > 0) publish();
  if (const auto found = skipped_until_.find(partition);
      found != skipped_until_.end() && last_offset >= found->second) {
    skipped_until_.erase(found);
    publish_skipped();
  }
}

void sink_topic_notes::set_skipped(const topic_partition& partition, std::int64_t until) {
  if (last_offsets_[partition] >= until) return;
  skipped_until_[partition] = until;
  publish_skipped();
}

void sink_topic_notes::forget(const topic_partition& partition) {
  last_offsets_.erase(partition);
  if (skipped_until_.erase(partition) > 0) publish_skipped();
}

void sink_topic_notes::publish_skipped() {
  if (skipped_until_.empty()) return status_.set_note(note::skipped, "");
  status_.set_note(
      note::skipped,
      fmt::format("The sink skips records of {}, because the position in its target says that they were written. "
                  "That is normal after a crash, and needs no action. To write all records again, stop the connector, "
                  "empty its target to avoid duplicates, run 'moldau connect offsets {} --reset', and resume it",
                  skipped_until_.begin()->first.topic, env_.id.connector));
}

void sink_topic_notes::update(client::admin& admin) {
  const std::int64_t read = env_.counts->read.load(std::memory_order_relaxed);
  const bool skips_all = read > 0 && env_.counts->skipped.load(std::memory_order_relaxed) >= read;
  status_.set_note(note::bad_records,
                   skips_all ? "Every record so far was bad, and errors.tolerance=all has skipped it. To see why, run "
                               "'moldau connect check' with the connector's file, or set errors.log.enable=true"
                             : "");
  if (missing_.empty() || env_.now() < check_at_) return;
  // One topic at a time, so that a long list doesn't hold the task up.
  std::ranges::rotate(missing_, missing_.begin() + 1);
  if (has_had_records(status_, admin, {missing_.back()}).value_or(false)) missing_.pop_back();
  publish();
}

void sink_topic_notes::publish() {
  check_at_ = env_.now() + note_check_interval;
  std::vector<std::string> names = missing_;
  std::ranges::sort(names);
  status_.set_note(
      note::topics,
      names.empty()
          ? ""
          : fmt::format(
                "No record has come from {}, which didn't exist when the task started. Check the spelling in 'topics'",
                fmt::join(names, ", ")));
}

void source_topic_notes::start(bool has_stored_offsets) {
  // With a router, the configuration doesn't name the real topics.
  may_skip_everything_ = has_stored_offsets && std::ranges::none_of(env_.config, [](const auto& one) {
                           return one.first.starts_with("transforms.") && one.second.ends_with("Router");
                         });
  check_at_ = env_.now() + first_note_delay;
  old_before_ms_ = env_.wall_ms() - old_record_age_ms;
}

void source_topic_notes::add_old_timestamp(std::string_view topic, std::int64_t timestamp_ms) {
  auto found = oldest_ms_.find(topic);
  if (found == oldest_ms_.end()) found = oldest_ms_.emplace(topic, timestamp_ms).first;
  found->second = std::min(found->second, timestamp_ms);
}

void source_topic_notes::update() {
  if (may_skip_everything_ && env_.counts->read > 0) {
    may_skip_everything_ = false;
    check_at_ = env_.now() + first_note_delay;
    status_.set_note(note::topics, "");
  }
  if ((!may_skip_everything_ && oldest_ms_.empty()) || env_.now() < check_at_) return;
  if (may_skip_everything_) {
    const std::string text = describe_empty_topic().value_or("");
    may_skip_everything_ = !text.empty();
    status_.set_note(note::topics, text);
  }
  if (!check_retention()) oldest_ms_.clear();
  // The others are topics that the producer has yet to create.
  std::erase_if(oldest_ms_, [&](const auto& one) { return retention_ms_.contains(one.first); });
  check_at_ = env_.now() + (may_skip_everything_ ? empty_topic_interval : note_check_interval);
}

/// It has the producer's rights and cluster.
result<client::admin> source_topic_notes::make_admin() const {
  MOLDAU_TRY_ASSIGN(auto options, env_.worker->producer_options(env_.id, env_.config, "connector-producer-"));
  options.client.log = {};
  return client::admin::make(std::move(options.client));
}

result<std::string> source_topic_notes::describe_empty_topic() {
  const settings with({}, env_.config);
  const std::string topic(detail::trim(with.text(with.has("topic") ? "topic" : "kafka.topic")));
  const std::string prefix(detail::trim(with.text("topic.prefix")));
  if (topic.empty() && prefix.empty()) return std::string();
  MOLDAU_TRY_ASSIGN(client::admin admin, make_admin());
  std::vector<std::string> names;
  if (topic.empty()) {
    MOLDAU_TRY_ASSIGN(const auto listed, status_.wait(admin.list_topics(), stall::brokers, "the brokers"));
    for (const client::listed_topic& one : listed) {
      if (one.name.starts_with(prefix)) names.push_back(one.name);
    }
  } else {
    names.push_back(topic);
  }
  MOLDAU_TRY_ASSIGN(const bool has_records, has_had_records(status_, admin, std::move(names)));
  if (has_records) return std::string();
  return fmt::format(
      "The source continues after its stored offsets, although the topic {} has no records. To read everything again, "
      "stop the connector, run 'moldau connect offsets {} --reset', and resume it",
      topic.empty() ? prefix + "*" : topic, env_.id.connector);
}

bool source_topic_notes::is_compacted(std::string_view topic) {
  result<client::admin> admin = make_admin();
  if (!admin) return false;
  const client::config_resource resource{.name = std::string(topic)};
  const auto described = status_.wait(admin->describe_configs({resource}), stall::brokers, "the brokers");
  if (!described || !described->at(resource)) return false;
  return std::ranges::any_of(*described->at(resource), [](const auto& one) {
    return one.name == "cleanup.policy" && one.value.value_or("").contains("compact");
  });
}

result<void> source_topic_notes::check_retention() {
  for (const auto& [topic, oldest_ms] : oldest_ms_) {
    if (!retention_ms_.contains(topic)) {
      MOLDAU_TRY_ASSIGN(client::admin admin, make_admin());
      const client::config_resource resource{.name = topic};
      MOLDAU_TRY_ASSIGN(const auto described,
                        status_.wait(admin.describe_configs({resource}), stall::brokers, "the brokers"));
      const auto& entries = described.at(resource);
      if (!entries && entries.error().retriable()) continue;
      retention_ms_[topic] = entries ? retention_by_timestamp_ms(*entries) : -1;
    }
    std::int64_t& retention_ms = retention_ms_[topic];
    if (retention_ms < 0 || env_.wall_ms() - oldest_ms <= retention_ms) continue;
    status_.set_note(note::expired,
                     fmt::format("Records for the topic {} were already older than its retention.ms of {}, so the "
                                 "brokers may delete them within minutes. Raise retention.ms, and read them again",
                                 topic, retention_ms));
    // Each topic is reported once.
    retention_ms = -1;
  }
  return {};
}

}  // namespace moldau::connect
