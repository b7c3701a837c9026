#include "source.hpp"
#include "common/task_note.hpp"

#include <algorithm>
#include <tuple>

namespace moldau::connectors::s3 {
namespace {

/// The worker notices a pause between polls.
constexpr std::int64_t idle_poll_ms = 500;
constexpr std::int64_t batch_bytes_max = 8 << 20;

/// FNV-1a: all workers must agree on it.
std::uint64_t stable_hash(std::string_view text) {
  std::uint64_t hash = 0xcbf29ce484222325U;
  for (const char one : text) hash = (hash ^ static_cast<unsigned char>(one)) * 0x100000001b3U;
  return hash >> 16U;
}

}  // namespace

result<void> source_task_base::start_with(source_options options, connect::source_context& context,
                                          const task_environment& environment) {
  options_ = std::move(options);
  context_ = &context;
  now_ms_ = environment.now_ms;
  store_ = environment.make_store(options_.connection, context_);
  return {};
}

connect::value source_task_base::source_partition_of(const std::string& key) const {
  return connect::value::map({{"bucket", options_.connection.bucket}, {"objectKey", key}});
}

result<std::optional<source_task_base::destination>> source_task_base::destination_of(const std::string& key) {
  if (key.ends_with('/') || ("/" + key).contains("/" + std::string(commits_folder) + "/")) return std::nullopt;
  if (!options_.restores) {
    if (stable_hash(key) % options_.task_count != options_.task_index) return std::nullopt;
    for (const auto& [topic, pattern] : options_.routes) {
      MOLDAU_TRY_ASSIGN(const bool matches, pattern.matches(key));
      if (matches) return destination{topic};
    }
    return options_.routes.empty() ? std::optional(destination{options_.topic}) : std::nullopt;
  }
  const auto name = options_.names.parse(std::string_view(key).substr(key.rfind('/') + 1));
  if (!name && !std::exchange(has_warned_of_foreign_objects_, true)) {
    context_->log(connect::severity::warning, "Objects such as " + key +
                                                  " aren't named as the sink's are, and aren't read. mode=GENERIC "
                                                  "reads any object");
  }
  if (key.contains("/tombstone/") && options_.restores_keys && !std::exchange(has_warned_of_tombstones_, true)) {
    context_->log(connect::severity::warning,
                  "Tombstones such as those in " + key +
                      " have no place among the values and aren't restored, so deleted keys come back. The sink's "
                      "behavior.on.null.values=keep avoids this");
  }
  if (!name || name->extension.starts_with(".keys") || name->extension.starts_with(".headers")) return std::nullopt;
  // One task reads all objects of a partition, in the order of their offsets.
  const std::uint64_t share = stable_hash(name->topic) + static_cast<std::uint64_t>(name->partition);
  if (share % options_.task_count != options_.task_index) return std::nullopt;
  return destination{options_.topic.empty() ? name->topic : options_.topic, name->partition};
}

object_progress source_task_base::progress_of(const std::string& key) const {
  const auto known = unstored_.find(key);
  return known != unstored_.end() ? known->second
                                  : object_progress::from(context_->stored_offset(source_partition_of(key)));
}

result<void> source_task_base::open(const listed_object& object) {
  MOLDAU_TRY_ASSIGN(auto target, destination_of(object.key));
  if (!target) return {};
  connect::value partition = source_partition_of(object.key);
  object_progress from = progress_of(object.key);
  if (!from.etag.empty() && from.etag != object.etag) {
    context_->log(connect::severity::warning, object.key + " was replaced, and is read from its start");
    from = {};
  }
  if (from.is_done) return {};
  MOLDAU_TRY_ASSIGN(object_cursor cursor, object_cursor::open(*store_, options_, object, from));
  open_ = {std::move(cursor), *std::move(target), std::move(partition)};
  return {};
}

result<void> source_task_base::read(const listed_object& object, std::vector<connect::record>& out) {
  object_cursor& cursor = open_->cursor;
  const std::size_t first = out.size();
  const std::int64_t first_position = cursor.progress().position;
  object_progress& handed_over = unstored_.try_emplace(object.key, cursor.progress()).first->second;
  for (std::size_t count = first; !cursor.progress().is_done && count < options_.batch_records &&
                                  cursor.progress().position - first_position < batch_bytes_max;
       ++count) {
    const std::int64_t number = cursor.progress().record_count + 1;
    MOLDAU_TRY_ASSIGN(object_cursor::item item, cursor.next());
    if (item.problem.empty()) {
      connect::record& made = out.emplace_back(std::move(item.content));
      made.topic = open_->target.topic;
      made.partition = open_->target.partition;
      if (options_.has_object_as_key)
        std::tie(made.key_schema, made.key) = std::pair(connect::schema::string(), object.key);
      made.source_partition = open_->source_partition;
      made.source_offset = cursor.progress().to_value();
    } else {
      const std::string message = "s3://" + options_.connection.bucket + "/" + object.key + ", record " +
                                  std::to_string(number) + ": " + item.problem;
      const decoder_options& decoding = options_.decoding;
      const bool skips_row = decoding.format == input_format::csv && decoding.csv.skips_bad_rows && !item.is_damage;
      if (!options_.skips_bad_records && !skips_row) return connect::fatal(message + ". errors.tolerance=all skips it");
      context_->log(connect::severity::warning, message + "; skipped");
      task_note(*context_).count_skipped_record();
    }
    handed_over = cursor.progress();
  }
  if (!cursor.progress().is_done) return {};
  handed_over = cursor.progress();
  // A record without a topic only stores its offset. The worker flushes for it, so an empty object doesn't get one.
  if (out.size() == first && object.size_bytes > 0) out.push_back({.source_partition = open_->source_partition});
  if (out.size() > first) out.back().source_offset = handed_over.to_value();
  if (object.size_bytes == 0 && out.size() == first) unstored_.erase(object.key);
  open_.reset();
  return {};
}

result<void> source_task_base::list_page() {
  MOLDAU_TRY_ASSIGN(page_, listing_.next_page(*store_, options_.prefix, options_.page_keys));
  page_index_ = 0;
  return options_.restores ? sort_by_offset() : result<void>();
}

result<void> source_task_base::sort_by_offset() {
  for (listed_object& object : std::exchange(page_.objects, {})) {
    MOLDAU_TRY_ASSIGN(const auto target, destination_of(object.key));
    if (!target) continue;
    const object_progress progress = progress_of(object.key);
    if (progress.is_done && (progress.etag.empty() || progress.etag == object.etag)) continue;
    const object_name name =
        options_.names.parse(std::string_view(object.key).substr(object.key.rfind('/') + 1)).value();
    listed_object& entry = unread_[{name.topic, name.partition, name.generation, name.offset, object.key}];
    entry = std::move(object);
  }
  if (!page_.next_token.empty()) return {};
  for (auto& [order, object] : std::exchange(unread_, {})) page_.objects.push_back(std::move(object));
  return {};
}

void source_task_base::finish_listing() {
  next_listing_ms_ = now_ms_() + options_.poll_interval_ms;
  std::erase_if(unstored_, [this](const auto& one) {
    const auto stored = object_progress::from(context_->stored_offset(source_partition_of(one.first)));
    return stored.is_done && one.second.is_done && stored.etag == one.second.etag;
  });
}

result<void> source_task_base::fill(std::vector<connect::record>& out) {
  if (page_index_ == page_.objects.size()) {
    const std::int64_t wait_ms = page_.next_token.empty() ? next_listing_ms_ - now_ms_() : 0;
    // A longer wait means that the clock was set back.
    if (wait_ms > 0 && wait_ms <= options_.poll_interval_ms) {
      static_cast<void>(context_->wait_ms(std::min(wait_ms, idle_poll_ms)));
      return {};
    }
    MOLDAU_TRY(list_page());
  }
  for (; page_index_ < page_.objects.size(); ++page_index_) {
    if (!out.empty() || context_->is_stopping()) return {};
    const listed_object& object = page_.objects[page_index_];
    result<void> done = open_ ? result<void>() : open(object);
    if (done && open_) done = read(object, out);
    if (done && open_) return {};
    open_.reset();
    if (!done && done.error().code == object_archived) {
      if (!options_.skips_bad_records) return connect::fatal(done.error().message + ". errors.tolerance=all skips it");
      if (archived_keys_.insert(object.key).second) {
        context_->log(connect::severity::warning, done.error().message + "; skipped until it is restored");
      }
      continue;
    }
    if (!done && done.error().code != errc::not_found && done.error().code != precondition_failed) return done;
    // The next listing shows a replacement.
    if (!done)
      context_->log(connect::severity::warning, object.key + " was deleted or replaced before its end was read");
  }
  if (page_.next_token.empty()) finish_listing();
  return {};
}

result<std::vector<connect::record>> source_task_base::poll() {
  std::vector<connect::record> out;
  const auto filled = fill(out);
  // The next poll resumes after these records, and meets a lasting error again.
  if (filled || !out.empty()) return out;
  if (filled.error().retriable()) static_cast<void>(context_->wait_ms(options_.retry_ms));
  return std::unexpected(filled.error());
}

}  // namespace moldau::connectors::s3
