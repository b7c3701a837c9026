#include "partition_writer.hpp"

#include <algorithm>
#include <utility>

#include "common/task_note.hpp"
#include "common/topic_lookup.hpp"
#include "core/values/calendar.hpp"

namespace moldau::connectors::s3 {
namespace {

/// The next multiple of `interval_ms` after the local midnight, or the next midnight.
std::int64_t next_scheduled_ms(std::int64_t now_ms, std::int64_t interval_ms, const values::time_zone& zone) {
  const std::int64_t since_midnight =
      values::floor_mod(now_ms + zone.offset_s(now_ms * 1000) * 1000, values::ms_per_day);
  return now_ms - since_midnight + std::min((since_midnight / interval_ms + 1) * interval_ms, values::ms_per_day);
}

std::optional<std::int64_t> batch_deadline_ms(const sink_options& options, std::int64_t now_ms) {
  std::optional<std::int64_t> out;
  if (options.rotate_schedule_ms > 0)
    out = next_scheduled_ms(now_ms, options.rotate_schedule_ms, options.folders.zone());
  // Java's connector waits for another record here, which keeps the end of a quiet topic invisible.
  if (options.rotate_interval_ms > 0) out = std::min(out.value_or(INT64_MAX), now_ms + options.rotate_interval_ms);
  return out;
}

}  // namespace

partition_writer::partition_writer(shared with, std::string topic, std::int32_t partition)
    : with_(with), topic_(std::move(topic)), partition_(partition) {}

void partition_writer::log(connect::severity how, const std::string& text) const {
  with_.context.log(how, topic_ + "-" + std::to_string(partition_) + ": " + text);
}

bool partition_writer::needs_restart(const error& why) {
  return why.code == precondition_failed || why.code == errc::not_found;
}

void partition_writer::seek(std::int64_t offset) {
  with_.context.seek({topic_, partition_, offset});
  awaits_seek_ = true;
}

void partition_writer::restart() {
  static_cast<void>(discard());
  phase_ = phase::unloaded;
}

void partition_writer::rewind() {
  if (unwritten_from_) seek(*unwritten_from_);
}

void partition_writer::expect_rewind() {
  may_repeat_ = true;
  if (phase_ == phase::verifying) phase_ = phase::unloaded;
}

result<void> partition_writer::discard() {
  const batch dropped = std::exchange(batch_, {});
  if (dropped.may_be_recorded) return {};
  for (const auto& [folder, objects] : dropped.folders) {
    for (const auto& object : objects) MOLDAU_TRY(object->abort());
  }
  return {};
}

result<void> partition_writer::recover(const connect::record& arrived) {
  const std::int64_t arrived_offset = arrived.original_offset;
  std::int64_t start = std::min(unwritten_from_.value_or(arrived_offset), arrived_offset);
  unwritten_from_ = start;
  MOLDAU_TRY_ASSIGN(stored_, load_commit(*with_.pool.store, with_.options.commit_key(topic_, partition_)));
  MOLDAU_TRY_ASSIGN(const bool is_published, publish());
  rewrite_until_ = -1;
  const commit_record& last = stored_.record;
  const bool is_other_topic =
      are_different_topics(last.topic_id, topic_lookup(with_.context).topic_id(topic_, partition_));
  // A copy of the topic may have another id, so `verify` decides if it can compare the last record.
  const bool can_verify = is_published && start <= last.last_offset;
  if (is_other_topic ? !can_verify : last.uploads.empty() && last.topic_id.empty()) {
    MOLDAU_TRY(start_generation(last.generation + (is_other_topic ? 1 : 0)));
  }
  MOLDAU_TRY_ASSIGN(const bool must_verify, choose_start(is_published, start));
  abort_abandoned_uploads(arrived);
  phase_ = must_verify ? phase::verifying : phase::writing;
  next_offset_ = start;
  is_first_batch_ = true;
  if (start != arrived_offset) seek(start);
  return {};
}

result<void> partition_writer::start_generation(std::int64_t lowest) {
  const std::string& prefix = with_.options.commits_prefix;
  const auto found = find_free_generation(*with_.pool.store, prefix,
                                          with_.options.commit_key(topic_, partition_).substr(prefix.size()),
                                          topic_lookup(with_.context).topic_id(topic_, partition_));
  if (!found && found.error().retriable()) return std::unexpected(found.error());
  if (!found) {
    log(connect::severity::warning,
        "can't read other connectors' commit records, so their objects of an earlier topic with this name could be "
        "overwritten: " +
            found.error().message);
  }
  stored_.record = {.generation = std::max(lowest, found.value_or(0))};
  return {};
}

std::string partition_writer::topic_prefix(const connect::record& one) const {
  const sink_options& options = with_.options;
  return options.prefix + (options.has_folders ? escape_folder(one.topic) + options.folder_delimiter : "");
}

result<bool> partition_writer::choose_start(bool is_published, std::int64_t& start) {
  const commit_record& last = stored_.record;
  if (last.uploads.empty() || start > last.last_offset) return false;
  if (is_published) {
    start = last.last_offset;
    return true;
  }
  if (start < last.first_offset && !last.previous_key.empty()) {
    MOLDAU_TRY_ASSIGN(const std::int64_t previous_size, size_of_object(*with_.pool.store, last.previous_key));
    if (previous_size < 0) {
      log(connect::severity::warning,
          "its last objects were removed from the bucket; writing again from offset " + std::to_string(start));
      return false;
    }
  }
  log(connect::severity::warning, "an upload or object of the offsets " + std::to_string(last.first_offset) + " to " +
                                      std::to_string(last.last_offset) + " is gone; writing them again");
  start = last.previous_key.empty() ? std::min(start, last.first_offset) : last.first_offset;
  rewrite_until_ = last.last_offset;
  unwritten_from_ = std::min(*unwritten_from_, start);
  return false;
}

result<bool> partition_writer::verify(const connect::record& one) {
  const commit_record& last = stored_.record;
  const std::int64_t group_offset = *unwritten_from_;
  // A later record comes first if compaction or retention has removed the last one.
  const topic_lookup topics(with_.context);
  bool is_other_topic = are_different_topics(last.topic_id, topics.topic_id(topic_, partition_));
  if (!is_other_topic && one.original_offset > last.last_offset && last.last_timestamp_ms >= 0) {
    MOLDAU_TRY_ASSIGN(is_other_topic,
                      topics.has_replaced_record(topic_, partition_, last.last_offset, last.last_timestamp_ms));
  }
  const bool is_last = one.original_offset == last.last_offset;
  const bool is_same_topic = is_last ? one.timestamp_ms.value_or(-1) == last.last_timestamp_ms
                                     : one.original_offset > last.last_offset && !is_other_topic;
  // Only the last record shows where a transform now routes it.
  const std::string prefix = is_last ? topic_prefix(one) : with_.options.prefix;
  const auto is_in_target = [&](const finished_upload& each) { return each.upload.key.starts_with(prefix); };
  if (is_same_topic && std::ranges::any_of(last.uploads, is_in_target)) {
    phase_ = phase::writing;
    log(connect::severity::info, "the offsets " + std::to_string(group_offset) + " to " +
                                     std::to_string(last.last_offset) +
                                     " are in the bucket already. To write them again, reset the connector's offsets");
    task_note(with_.context).set_skipped(topic_, partition_, last.last_offset + 1);
    next_offset_ = last.last_offset + 1;
    unwritten_from_.reset();
    return one.original_offset > last.last_offset;
  }
  log(connect::severity::warning,
      "the bucket's records up to offset " + std::to_string(last.last_offset) +
          (is_same_topic ? " are in another folder" : " are from another topic of this name") +
          "; writing from offset " + std::to_string(group_offset) + (is_same_topic ? "" : " under new names"));
  MOLDAU_TRY(start_generation(last.generation + (is_same_topic ? 0 : 1)));
  phase_ = phase::writing;
  next_offset_ = group_offset;
  if (one.original_offset != group_offset) seek(group_offset);
  return !awaits_seek_;
}

void partition_writer::abort_abandoned_uploads(const connect::record& arrived) {
  const sink_options& options = with_.options;
  const std::string prefix = topic_prefix(arrived);
  const auto is_ours = [&](std::string_view key) {
    if (!key.starts_with(prefix)) return false;
    key.remove_prefix(prefix.size());
    if (options.has_folders) {
      const std::size_t at = key.rfind(options.folder_delimiter);
      if (at == std::string_view::npos) return false;
      const std::string_view folder = key.substr(0, at);
      const bool is_for_tombstones = options.nulls == tombstones::write && folder == options.tombstone_folder;
      if (!is_for_tombstones && !options.folders.can_produce(folder, partition_)) return false;
      key.remove_prefix(at + options.folder_delimiter.size());
    }
    const auto name = options.names.parse(key);
    return name && name->topic == topic_ && name->partition == partition_ &&
           std::ranges::find(options.streams, name->extension, &record_stream::extension) != options.streams.end();
  };
  const auto sweep = [&]() -> result<void> {
    MOLDAU_TRY_ASSIGN(const auto uploads, with_.pool.store->list_uploads(prefix));
    for (const upload_handle& one : uploads) {
      if (is_ours(one.key)) MOLDAU_TRY(with_.pool.store->abort_upload(one));
    }
    return {};
  };
  if (const auto swept = sweep(); !swept) {
    log(connect::severity::warning, "can't abort abandoned uploads: " + swept.error().message);
  }
}

result<bool> partition_writer::admit(const connect::record& one) {
  if (awaits_seek_) return false;
  if (phase_ == phase::writing && one.original_offset < next_offset_) {
    if (may_repeat_) return false;
    // The log was truncated, so these offsets may now hold other records. Recovery finds out.
    MOLDAU_TRY(commit());
    phase_ = phase::unloaded;
  }
  if (phase_ == phase::unloaded) MOLDAU_TRY(recover(one));
  if (awaits_seek_) return false;
  if (phase_ == phase::writing) return true;
  return verify(one);
}

result<void> partition_writer::add(const connect::record& one, std::int64_t now_ms) {
  MOLDAU_TRY_ASSIGN(const bool is_new, admit(one));
  if (!is_new) return {};
  may_repeat_ = false;
  // A lost batch gets its old wall-clock time, so that its objects replace those that weren't lost.
  const std::int64_t clock_ms = is_rewriting() ? stored_.record.first_time_ms : now_ms;
  MOLDAU_TRY_ASSIGN(const routed_record* const routed, with_.router.route(one, clock_ms));
  if (routed != nullptr) {
    if (!batch_.folders.empty() && ends_batch(one, *routed)) MOLDAU_TRY(commit());
    MOLDAU_TRY(append(one, *routed, now_ms));
  }
  next_offset_ = one.original_offset + 1;
  if (batch_.folders.empty()) unwritten_from_.reset();
  if (batch_.record_count >= with_.options.flush_records && !is_rewriting()) return commit();
  return routed == nullptr ? result<void>() : send_full_parts();
}

bool partition_writer::ends_batch(const connect::record& one, const routed_record& routed) const {
  const sink_options& options = with_.options;
  if (batch_.is_sealed) return true;
  const record_stream& first = options.streams.front();
  if (first.content == record_stream::part::keys && first.is_avro && batch_.key_schema != one.key_schema) return true;
  // A tombstone fits objects of any schema.
  if (!one.value.is_null() && batch_.value_schema && *batch_.value_schema != one.value_schema) return true;
  if (is_rewriting() || routed.is_tombstone) return false;
  if (options.rotate_interval_ms > 0 && batch_.value_schema &&
      routed.time_ms - batch_.first_time_ms >= options.rotate_interval_ms) {
    return true;
  }
  if (batch_.current->first == routed.folder || batch_.folders.contains(routed.folder)) return false;
  return (options.rotates_on_folder_change && batch_.value_schema) ||
         (options.open_folders_max > 0 && std::cmp_greater_equal(batch_.folders.size(), options.open_folders_max));
}

result<void> partition_writer::open_folder(const connect::record& one, const routed_record& routed) {
  const sink_options& options = with_.options;
  folder_objects objects;
  for (std::size_t i = 0; i < routed.parts.size(); ++i) {
    const record_stream& stream = options.streams[i];
    // The original topic keeps names apart if a transform routes several topics into one folder.
    const object_name name{topic_, partition_, stored_.record.generation, one.original_offset, stream.extension};
    const bool is_value = stream.content == record_stream::part::values;
    MOLDAU_TRY_ASSIGN(auto encoder, stream.format->open(is_value ? batch_.value_schema.value() : routed.parts[i].type));
    objects.push_back(std::make_unique<object_upload>(with_.pool, routed.folder + options.names.format(name),
                                                      std::move(encoder), is_first_batch_));
  }
  batch_.current = &*batch_.folders.emplace(routed.folder, std::move(objects)).first;
  return {};
}

result<void> partition_writer::append(const connect::record& one, const routed_record& routed, std::int64_t now_ms) {
  if (batch_.record_count++ == 0) {
    batch_.first_offset = one.original_offset;
    batch_.deadline_ms = batch_deadline_ms(with_.options, now_ms);
    unwritten_from_ = one.original_offset;
  }
  batch_.last_offset = one.original_offset;
  batch_.last_timestamp_ms = one.timestamp_ms.value_or(-1);
  if (!routed.is_tombstone && !batch_.value_schema) batch_.first_time_ms = routed.time_ms;
  // The newest handle makes the next comparison quick.
  if (!routed.is_tombstone &&
      (!batch_.value_schema || (!one.value.is_null() && !batch_.value_schema->is(one.value_schema)))) {
    batch_.value_schema = one.value_schema;
  }
  batch_.key_schema = one.key_schema;
  if (batch_.current == nullptr || batch_.current->first != routed.folder) {
    const auto found = batch_.folders.find(routed.folder);
    if (found != batch_.folders.end()) batch_.current = &*found;
    if (found == batch_.folders.end()) MOLDAU_TRY(open_folder(one, routed));
  }
  const folder_objects& objects = batch_.current->second;
  if (objects.size() != routed.parts.size()) {
    return connect::fatal("tombstone.encoded.partition is also the folder of other records: " + routed.folder);
  }
  for (std::size_t i = 0; i < objects.size(); ++i) {
    MOLDAU_TRY(objects[i]->add(routed.parts[i].content, routed.parts[i].prepared, one.original_offset));
  }
  return {};
}

result<void> partition_writer::send_full_parts() {
  for (const auto& object : batch_.current->second) {
    if (object->buffered_bytes() < with_.options.part_bytes) continue;
    // One part may be under way, and the last must fit too.
    if (object->summary().part_etags.size() + 2 >= parts_max) return commit();
    MOLDAU_TRY(object->send_part());
  }
  return {};
}

std::size_t partition_writer::freeable_bytes() const {
  std::size_t out = 0;
  for (const auto& [folder, objects] : batch_.folders) {
    for (const auto& object : objects) out += object->held_bytes();
  }
  return is_rewriting() ? 0 : out;
}

result<bool> partition_writer::free_memory() {
  object_upload* largest = nullptr;
  for (const auto& [folder, objects] : batch_.folders) {
    for (const auto& object : objects) {
      if (largest == nullptr || object->held_bytes() > largest->held_bytes()) largest = object.get();
    }
  }
  if (largest != nullptr && !batch_.is_sealed && largest->summary().part_etags.size() + 2 < parts_max) {
    MOLDAU_TRY_ASSIGN(const bool has_shrunk, largest->shrink());
    if (has_shrunk) return false;
  }
  MOLDAU_TRY(commit());
  return true;
}

result<void> partition_writer::commit_if_due(std::int64_t now_ms) {
  const bool is_due = batch_.is_sealed || (has_deadline() && now_ms >= *batch_.deadline_ms && !is_rewriting());
  return is_due ? commit() : result<void>();
}

result<void> partition_writer::commit() {
  if (batch_.folders.empty()) return {};
  batch_.is_sealed = true;
  if (!batch_.is_recorded) {
    const commit_record& previous = stored_.record;
    commit_record next{.generation = previous.generation,
                       .first_offset = batch_.first_offset,
                       .last_offset = batch_.last_offset,
                       .last_timestamp_ms = batch_.last_timestamp_ms,
                       .topic_id = topic_lookup(with_.context).topic_id(topic_, partition_),
                       .first_time_ms = batch_.first_time_ms};
    if (!previous.uploads.empty()) {
      const bool is_rewritten = previous.last_offset >= batch_.first_offset;
      next.previous_key = is_rewritten ? previous.previous_key : previous.uploads.back().upload.key;
    }
    for (const auto& [folder, objects] : batch_.folders) {
      for (const auto& object : objects) {
        MOLDAU_TRY(object->finish());
        next.uploads.push_back(object->summary());
      }
    }
    batch_.may_be_recorded = true;
    const std::string key = with_.options.commit_key(topic_, partition_);
    MOLDAU_TRY_ASSIGN(stored_.etag, with_.pool.store->replace(key, next.to_json(), stored_.etag));
    stored_.record = std::move(next);
    batch_.is_recorded = true;
  }
  MOLDAU_TRY_ASSIGN(const bool is_published, publish());
  if (!is_published) return fail(errc::not_found, "An upload was aborted before it could be completed");
  batch_ = {};
  unwritten_from_.reset();
  is_first_batch_ = false;
  with_.context.request_commit();
  return {};
}

result<bool> partition_writer::publish() {
  bool is_whole = true;
  for (const finished_upload& one : stored_.record.uploads) {
    MOLDAU_TRY_ASSIGN(const bool is_there, publish_upload(*with_.pool.store, one));
    if (is_there && with_.options.tags_objects) MOLDAU_TRY(tag(one));
    is_whole = is_whole && is_there;
  }
  return is_whole;
}

result<void> partition_writer::tag(const finished_upload& one) {
  object_tags tags = {{"startOffset", std::to_string(one.first_offset)},
                      {"endOffset", std::to_string(one.last_offset)},
                      {"recordCount", std::to_string(one.record_count)}};
  tags.insert(tags.end(), with_.options.tags.begin(), with_.options.tags.end());
  auto tagged = with_.pool.store->tag(one.upload.key, tags);
  // An object that somebody has already taken away needs no tags.
  if (tagged || tagged.error().code == errc::not_found) return {};
  if (tagged.error().retriable() || !with_.options.ignores_tag_errors) return tagged;
  log(connect::severity::warning, "an object stays without tags: " + tagged.error().message);
  return {};
}

}  // namespace moldau::connectors::s3
