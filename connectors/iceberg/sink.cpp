#include "sink.hpp"

#include <algorithm>
#include <utility>

#include "connector.hpp"
#include "core/values/same_text.hpp"

namespace moldau::connectors::iceberg {

result<void> sink_task::start(const connect::settings& with, connect::sink_context& context) {
  MOLDAU_TRY_ASSIGN(sink_options options, read_options(with));
  services real = make_services(options, &context);
  MOLDAU_TRY_ASSIGN(real.open_file, load_parquet_writer());
  start_with(std::move(options), context, std::move(real));
  return {};
}

void sink_task::start_with(sink_options options, connect::sink_context& context, services with) {
  options_ = std::move(options);
  context_ = &context;
  services_ = std::move(with);
  router_.emplace(options_, context);
  replays_.emplace(context, options_.upserts);
}

std::size_t sink_task::held_bytes() const {
  std::size_t out = 0;
  for (const auto& [name, writer] : writers_) out += writer.held_bytes();
  return out;
}

bool sink_task::has_uncommitted() const {
  return std::ranges::any_of(writers_, [](const auto& one) { return one.second.has_uncommitted(); });
}

void sink_task::seek_to_unsafe() {
  for (const auto& [partition, offset] : replays_->take_rewinds()) {
    std::int64_t& unsafe = unsafe_from_.try_emplace(partition, offset).first->second;
    unsafe = std::min(unsafe, offset);
  }
  for (const auto& [partition, offset] : unsafe_from_) {
    context_->seek({partition.first, partition.second, offset});
    replays_->note_seek(partition, offset);
  }
}

void sink_task::discard() {
  writers_.clear();
  seek_to_unsafe();
  must_seek_ = !unsafe_from_.empty();
}

result<void> sink_task::open(std::span<const connect::topic_offset> partitions) {
  // The positions that the writers have loaded may be older than these partitions' last reset.
  close(partitions);
  return {};
}

void sink_task::close(std::span<const connect::topic_offset> partitions) {
  if (partitions.empty()) return;
  for (const connect::topic_offset& one : partitions) {
    unsafe_from_.erase({one.topic, one.partition});
    replays_->forget({one.topic, one.partition});
    router_->forget({one.topic, one.partition});
  }
  discard();
}

void sink_task::note_offsets(std::span<const connect::record> records) {
  const connect::record* last = nullptr;
  for (const connect::record& one : records) {
    if (last == nullptr || last->original_partition != one.original_partition ||
        !values::is_same_text(last->original_topic, one.original_topic)) {
      const source_partition partition(one.original_topic, one.original_partition);
      const std::int64_t first = router_->restart_offset(partition, one.original_offset);
      auto& offset = unsafe_from_.try_emplace(partition, first).first->second;
      offset = std::min(offset, first);
    }
    last = &one;
  }
}

result<void> sink_task::put(std::span<const connect::record> records) {
  note_offsets(records);
  // These offsets may now hold other records than those in the batches.
  if (!must_seek_ && replays_->has_moved_back(records)) {
    writers_.clear();
  } else if (!must_seek_) {
    const table_router::delete_events deletes_before = router_->last_deletes();
    auto written = write(records);
    if (written) {
      replays_->note_taken(records);
      return written;
    }
    router_->restore_last_deletes(deletes_before);
    if (written.error().code != stale_progress) {
      context_->retry_after_ms(options_.retry_ms);
      return written;
    }
    context_->log(connect::severity::warning, written.error().message + "; reading the uncommitted records again");
    writers_.clear();
  }
  seek_to_unsafe();
  unsafe_from_.clear();
  must_seek_ = false;
  return {};
}

result<void> sink_task::write(std::span<const connect::record> records) {
  for (auto& [name, writer] : writers_) writer.allow_schema_check();
  held_bytes_ = held_bytes();
  for (const connect::record& one : records) {
    if (held_bytes_ > options_.buffer_bytes) MOLDAU_TRY(free_memory());
    if (replays_->is_replaying()) {
      MOLDAU_TRY(replays_->confirm_before({one.original_topic, one.original_partition}, one.original_offset));
    }
    MOLDAU_TRY(write(one, {&one + 1, records.data() + records.size()}));
    MOLDAU_TRY(replays_->confirm(one));
  }
  return commit_if_due();
}

result<void> sink_task::write(const connect::record& one, std::span<const connect::record> following) {
  const auto tables = router_->tables_of(one);
  if (!tables) return context_->report(one, tables.error());
  if (tables->empty()) return {};
  auto what = read_change(one, options_);
  if (!what) return context_->report(one, what.error());
  what->following = following;
  for (const std::string& name : *tables) {
    table_writer& writer = writers_.try_emplace(name, services_, options_, *replays_, name).first->second;
    const bool is_new_batch = writer.held_bytes() == 0;
    held_bytes_ -= writer.held_bytes();
    auto added = writer.add(one, *what);
    held_bytes_ += writer.held_bytes();
    if (is_new_batch && writer.has_global_deletes()) warn_of_global_deletes(name);
    if (added && !writer.warning().empty()) {
      const auto [line, is_new] = logged_warnings_.insert("Table " + name + ": " + std::string(writer.warning()));
      if (is_new) context_->log(connect::severity::warning, *line + ". It is written as milliseconds");
    }
    if (writer.held_bytes() == 0) writers_.erase(name);
    if (added) continue;
    if (added.error().code != errc::invalid_record) return added;
    MOLDAU_TRY(context_->report(one, added.error()));
  }
  return {};
}

void sink_task::warn_of_global_deletes(const std::string& table) {
  if (!warned_tables_.insert(table).second) return;
  context_->log(
      connect::severity::warning,
      "The table " + table +
          " has partitions that don't follow from its key, so its deletes apply to all of them. Don't compact it with "
          "remove-dangling-deletes before Iceberg 1.12, which drops such deletes and so brings old rows back");
}

result<void> sink_task::free_memory() {
  for (auto& [name, writer] : writers_) MOLDAU_TRY(writer.flush());
  // Only a commit frees the descriptions of files.
  if (held_bytes() > options_.buffer_bytes / 2) MOLDAU_TRY(commit_tables());
  held_bytes_ = held_bytes();
  return {};
}

result<void> sink_task::commit_tables() {
  for (auto& [name, writer] : writers_) MOLDAU_TRY(writer.commit());
  writers_.clear();
  return {};
}

result<void> sink_task::commit_if_due() {
  if (must_seek_) return {};
  if (has_uncommitted()) {
    const std::int64_t now_ms = services_.steady_ms();
    if (!commit_time_ms_) commit_time_ms_ = now_ms + options_.commit_interval_ms;
    if (now_ms < *commit_time_ms_ || context_->is_stopping()) {
      // The worker doesn't call `put` without records, but it calls `pre_commit` after its next poll.
      context_->request_commit();
      return {};
    }
    MOLDAU_TRY(commit_tables());
    commit_time_ms_.reset();
    context_->request_commit();
  }
  unsafe_from_.clear();
  return {};
}

result<std::vector<connect::topic_offset>> sink_task::pre_commit(std::vector<connect::topic_offset> handed_over) {
  result<void> committed;
  for (const connect::topic_offset& one : handed_over) {
    if (committed) committed = replays_->confirm_before({one.topic, one.partition}, one.offset);
  }
  if (committed) committed = commit_if_due();
  if (!committed) {
    discard();
    if (committed.error().code != stale_progress) return std::unexpected(committed.error());
    context_->log(connect::severity::warning, committed.error().message + "; reading the uncommitted records again");
  }
  for (connect::topic_offset& one : handed_over) {
    const source_partition partition(one.topic, one.partition);
    const auto found = unsafe_from_.find(partition);
    one.offset =
        found != unsafe_from_.end() ? std::min(one.offset, found->second) : router_->safe_offset(partition, one.offset);
    one.offset = replays_->safe_offset(partition, one.offset);
  }
  return handed_over;
}

}  // namespace moldau::connectors::iceberg
