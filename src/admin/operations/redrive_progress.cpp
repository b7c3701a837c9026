#include "admin/operations/redrive_progress.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

namespace moldau::operations {
namespace {

/// Keeps a partition's record well below a megabyte.
constexpr std::size_t redrive_ranges_max = 20'000;
constexpr std::size_t redrive_earlier_topics_max = 4;
constexpr std::size_t redrive_earlier_ranges_max = 2000;

std::unexpected<error> progress_failure(const error& why) {
  return fail(why.code, fmt::format("the topic {}, which remembers the letters that were sent, can't be used: {}",
                                    redrive_progress::topic_name, why.message));
}

}  // namespace

redrive_progress::log_progress redrive_progress::log_progress::from_json(const json& stored) {
  log_progress out{.letter_topic_id = stored.at("topic_id").get<std::string>()};
  for (const json& range : stored.at("handled"))
    out.handled.add(range.at(0).get<std::int64_t>(), range.at(1).get<std::int64_t>());
  if (stored.contains("last_timestamp_ms")) out.last_timestamp_ms = stored["last_timestamp_ms"].get<std::int64_t>();
  if (stored.contains("parent_id")) {
    out.parent_id = stored["parent_id"].get<std::string>();
    out.copied_end = stored.at("copied_end").get<std::int64_t>();
  }
  return out;
}

json redrive_progress::log_progress::to_json() const {
  json out = {{"topic_id", letter_topic_id}, {"handled", json::array()}};
  for (const auto& [first, end] : handled.ranges()) out["handled"].push_back(json::array({first, end}));
  if (last_timestamp_ms) out["last_timestamp_ms"] = *last_timestamp_ms;
  if (!parent_id.empty()) {
    out["parent_id"] = parent_id;
    out["copied_end"] = copied_end;
  }
  return out;
}

redrive_progress::redrive_progress(std::string group, const client::described_topic& letter_topic, client::admin& admin,
                                   client::consumer& letters, client::producer& producer, record_finder& records)
    : group_(std::move(group)),
      letter_topic_id_(letter_topic.id.to_string()),
      admin_(admin),
      letters_(letters),
      producer_(producer),
      records_(records) {
  for (const auto& one : letter_topic.partitions) states_[{letter_topic.name, one.id}];
}

std::string redrive_progress::key_of(const topic_partition& partition) const {
  return fmt::format("{}:{}:{}", partition.topic, partition.partition.value(), group_);
}

result<void> redrive_progress::read_stored_states() {
  const std::string name(topic_name);
  MOLDAU_TRY_ASSIGN(const auto described, admin_.describe_topics({name}).get());
  const auto& topic = described.at(name);
  if (!topic && topic.error().code == errc::unknown_topic_or_partition) return {};
  MOLDAU_TRY(topic);
  has_topic_ = true;
  std::map<std::string, std::optional<std::string>, std::less<>> texts;
  for (const auto& [partition, state] : states_) texts[key_of(partition)];
  MOLDAU_TRY(records_.read_all({name, partition_id(0)}, [&](const record_view& record) {
    const auto found = texts.find(as_text(record.key.value_or(bytes_view())));
    if (found == texts.end()) return;
    found->second = record.value.transform([](bytes_view value) { return std::string(as_text(value)); });
  }));
  for (auto& [partition, state] : states_) {
    const std::optional<std::string>& text = texts.at(key_of(partition));
    if (!text) continue;
    try {
      const json stored = json::parse(*text);
      static_cast<log_progress&>(state) = log_progress::from_json(stored);
      if (stored.contains("start")) state.known_start = stored["start"].get<std::int64_t>();
      if (stored.contains("earlier")) {
        for (const json& one : stored["earlier"]) state.earlier.push_back(log_progress::from_json(one));
      }
    } catch (const json::exception&) {
      return fail(errc::malformed, fmt::format("its record with the key '{}' is malformed", key_of(partition)));
    }
  }
  return {};
}

result<std::optional<std::int64_t>> redrive_progress::find_timestamp(const topic_partition& partition,
                                                                     std::int64_t at) {
  if (at < starts_.at(partition).value() || at >= ends_.at(partition).value()) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const record_view* const record, records_.find({partition, offset(at)}));
  if (record == nullptr) return std::nullopt;
  return record->timestamp_ms;
}

result<config::topic_origin> redrive_progress::read_origin(const std::string& topic) {
  const client::config_resource resource{.type = client::resource_type::topic, .name = topic};
  MOLDAU_TRY_ASSIGN(const auto described, admin_.describe_configs({resource}).get());
  const auto& entries = described.at(resource);
  if (!entries) {
    return fail(entries.error().code,
                fmt::format("'{}' was re-created or restored. Telling which letters were sent needs DescribeConfigs on "
                            "it: {}",
                            topic, entries.error().message));
  }
  const auto found = std::ranges::find(*entries, config::origin_property, &client::config_entry::name);
  const std::string text = found == entries->end() ? "" : found->value.value_or("");
  return config::topic_origin::parse(text).value_or(config::topic_origin());
}

bool redrive_progress::is_copy_of(const std::string& id) const {
  return origin_ && std::ranges::count(origin_->ancestors, id, &topic_id::to_string) > 0;
}

result<std::int64_t> redrive_progress::find_first_after(const topic_partition& partition, std::int64_t timestamp_ms) {
  MOLDAU_TRY_ASSIGN(const auto newer, letters_.offsets_for_times({{partition, timestamp_ms + 1}}).get());
  return (newer.contains(partition) ? newer.at(partition) : ends_.at(partition)).value();
}

result<redrive_progress::log_change> redrive_progress::drop_replaced_offsets(const topic_partition& partition,
                                                                             log_progress& state) {
  if (state.handled.end() == 0) return log_change::none;
  const offset end = ends_.at(partition);
  const bool has_same_id = state.letter_topic_id == letter_topic_id_;
  MOLDAU_TRY_ASSIGN(const auto timestamp_ms, find_timestamp(partition, state.handled.end() - 1));
  const bool is_same_log = timestamp_ms && state.last_timestamp_ms ? timestamp_ms == state.last_timestamp_ms
                                                                   : has_same_id && state.handled.end() <= end.value();
  if (is_same_log) return log_change::none;
  // A letter that is newer than the last handled one, or than the copy, wasn't in the log that the progress is about.
  std::optional<std::int64_t> shared_until_ms = state.last_timestamp_ms;
  if (!has_same_id) {
    MOLDAU_TRY(origin_);
    shared_until_ms = std::min(origin_->copied_ms, shared_until_ms.value_or(origin_->copied_ms));
    if (!is_copy_of(state.letter_topic_id)) {
      // Two copies of one topic share the letters that both have from it.
      state.handled.truncate(is_copy_of(state.parent_id) ? state.copied_end : 0);
      if (state.handled.end() == 0) shared_until_ms.reset();
    }
  }
  std::int64_t first_new = 0;
  if (shared_until_ms) {
    MOLDAU_TRY_ASSIGN(first_new, find_first_after(partition, *shared_until_ms));
  }
  state.handled.truncate(first_new);
  state.last_timestamp_ms = shared_until_ms;
  return has_same_id || shared_until_ms ? log_change::new_tail : log_change::other_log;
}

result<redrive_progress::log_change> redrive_progress::adopt(const topic_partition& partition, partition_state& state) {
  const log_progress stored = static_cast<const log_progress&>(state);
  MOLDAU_TRY_ASSIGN(const log_change change, drop_replaced_offsets(partition, state));
  // At each run, because a newer backup may have been restored over the topic.
  for (std::size_t i = 0; origin_ && i < state.earlier.size(); ++i) {
    log_progress shared = state.earlier[i];
    MOLDAU_TRY(drop_replaced_offsets(partition, shared));
    for (const auto& [first, end] : shared.handled.ranges()) state.handled.add(first, end);
  }
  if (stored.letter_topic_id != letter_topic_id_) {
    if (stored.handled.end() > 0 && stored.handled.ranges().size() <= redrive_earlier_ranges_max)
      state.earlier.push_back(stored);
    if (state.earlier.size() > redrive_earlier_topics_max) state.earlier.erase(state.earlier.begin());
    state.letter_topic_id = letter_topic_id_;
    state.parent_id.clear();
  }
  if (origin_ && !origin_->ancestors.empty()) {
    MOLDAU_TRY_ASSIGN(const std::int64_t copied_end, find_first_after(partition, origin_->copied_ms));
    // Once retention has deleted the copy's first own letter, the search finds a later one.
    if (copied_end > starts_.at(partition).value()) {
      state.parent_id = origin_->ancestors.back().to_string();
      state.copied_end = copied_end;
    }
  }
  return change;
}

client::committed_offset redrive_progress::offset_to_commit(const topic_partition& partition) const {
  const offset at = first_unhandled(partition);
  const auto& ranges = states_.at(partition).handled.ranges();
  const auto after = ranges.lower_bound(at.value());
  const std::pair<std::int64_t, std::int64_t> before =
      after == ranges.begin() ? std::pair<const std::int64_t, std::int64_t>() : *std::prev(after);
  return {.offset = at,
          .metadata = json_text({{"topic_id", letter_topic_id_}, {"first", before.first}, {"end", before.second}})};
}

result<void> redrive_progress::add_committed(const topic_partition& partition, partition_state& state,
                                             const client::committed_offset& committed, log_change change) {
  if (change == log_change::new_tail || committed.offset > ends_.at(partition)) return {};
  json own = json::parse(committed.metadata, nullptr, false);
  if (!own.is_object() || !own["topic_id"].is_string() || !own["first"].is_number_integer() ||
      !own["end"].is_number_integer()) {
    if (change == log_change::other_log) return {};
    // Such an offset may have passed letters that were deleted unsent.
    state.handled.add(starts_.at(partition).value(), committed.offset.value());
    state.known_start = std::max(state.known_start, committed.offset.value());
    return {};
  }
  // A restore brings the offset back with the letters.
  if (change == log_change::other_log && !is_copy_of(own["topic_id"].get<std::string>())) return {};
  state.handled.add(own["first"].get<std::int64_t>(),
                    std::min(own["end"].get<std::int64_t>(), committed.offset.value()));
  return {};
}

result<void> redrive_progress::load(const std::function<void(const std::string&)>& note) {
  std::vector<topic_partition> partitions;
  for (const auto& [partition, state] : states_) partitions.push_back(partition);
  // Before the ends, which no stored progress can then exceed.
  if (const auto read = read_stored_states(); !read) return progress_failure(read.error());
  MOLDAU_TRY_ASSIGN(const auto committed, letters_.committed(partitions).get());
  MOLDAU_TRY_ASSIGN(starts_, letters_.beginning_offsets(partitions).get());
  MOLDAU_TRY_ASSIGN(ends_, letters_.end_offsets(partitions).get());
  if (!partitions.empty()) origin_ = read_origin(partitions.front().topic);
  for (auto& [partition, state] : states_) {
    MOLDAU_TRY_ASSIGN(const log_change change, adopt(partition, state));
    if (committed.contains(partition)) MOLDAU_TRY(add_committed(partition, state, committed.at(partition), change));
    if (change != log_change::none) {
      state.known_start = std::min(state.known_start, state.handled.end());
      note(fmt::format("{}-{} was re-created or restored: its letters from offset {} on count as new", partition.topic,
                       partition.partition.value(), state.handled.end()));
    }
    const std::int64_t start = starts_.at(partition).value();
    if (state.handled.first_missing(std::exchange(state.known_start, start)) < start) {
      note(fmt::format("the records of {}-{} before offset {} are deleted, with any unsent letters among them",
                       partition.topic, partition.partition.value(), start));
    }
    if (state.handled.ranges().size() >= redrive_ranges_max / 2) state.handled.drop_ranges_below(start);
    MOLDAU_TRY_ASSIGN(const auto timestamp_ms, find_timestamp(partition, state.handled.end() - 1));
    if (timestamp_ms) state.last_timestamp_ms = timestamp_ms;
  }
  return {};
}

result<void> redrive_progress::check_retention() {
  const client::config_resource resource{.type = client::resource_type::topic, .name = std::string(topic_name)};
  MOLDAU_TRY_ASSIGN(const auto described, admin_.describe_configs({resource}).get());
  const auto& entries = described.at(resource);
  // Sending letters needs no right to describe settings.
  if (!entries) return {};
  const auto policy = std::ranges::find(*entries, "cleanup.policy", &client::config_entry::name);
  if (policy == entries->end() || policy->value == "compact") return {};
  return fail(errc::invalid_config, "it needs cleanup.policy=compact, or its records would expire");
}

result<void> redrive_progress::prepare_to_save() {
  if (has_topic_) {
    if (const auto checked = check_retention(); !checked) return progress_failure(checked.error());
  } else {
    const client::new_topic topic{
        .name = std::string(topic_name), .partitions = 1, .configs = {{"cleanup.policy", "compact"}}};
    MOLDAU_TRY_ASSIGN(const auto created, admin_.create_topics({topic}).get());
    const auto& outcome = created.at(topic.name);
    if (!outcome && outcome.error().code != errc::topic_already_exists) return progress_failure(outcome.error());
  }
  for (const auto& [partition, state] : states_) unsaved_.insert(partition);
  return save();
}

result<void> redrive_progress::save() {
  std::vector<async<client::delivery>> writes;
  std::map<topic_partition, client::committed_offset> offsets;
  for (const topic_partition& partition : unsaved_) {
    const partition_state& state = states_.at(partition);
    json stored = state.to_json();
    stored["start"] = state.known_start;
    for (const log_progress& one : state.earlier) stored["earlier"].push_back(one.to_json());
    const std::string key = key_of(partition);
    const std::string value = json_text(stored);
    writes.push_back(producer_.send(
        {.topic = topic_name, .partition = partition_id(0), .key = as_bytes(key), .value = as_bytes(value)}));
    offsets[partition] = offset_to_commit(partition);
  }
  for (async<client::delivery>& write : writes) {
    if (const auto written = std::move(write).get(); !written) return progress_failure(written.error());
  }
  unsaved_.clear();
  return offsets.empty() ? result<void>() : letters_.commit(std::move(offsets)).get();
}

result<void> redrive_progress::check_gaps() const {
  for (const auto& [partition, state] : states_) {
    if (state.handled.ranges().size() < redrive_ranges_max) continue;
    return fail(errc::invalid_argument,
                fmt::format("{}-{} has too many unsent letters between sent ones: give up some with --discard",
                            partition.topic, partition.partition.value()));
  }
  return {};
}

offset redrive_progress::first_unhandled(const topic_partition& partition) const {
  return offset(states_.at(partition).handled.first_missing(starts_.at(partition).value()));
}

bool redrive_progress::is_handled(const topic_partition& partition, offset at) const {
  return states_.at(partition).handled.contains(at.value());
}

void redrive_progress::mark_handled(const topic_partition& partition, offset first, offset last,
                                    std::int64_t timestamp_ms) {
  partition_state& state = states_.at(partition);
  if (last.value() >= state.handled.end()) state.last_timestamp_ms = timestamp_ms;
  state.handled.add(first.value(), last.value() + 1);
  unsaved_.insert(partition);
}

}  // namespace moldau::operations
