#include "sql/views/durable/local_store.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "sql/query/partition_reader.hpp"
#include "streams/state/compact_files.hpp"

namespace moldau::views {
namespace {

constexpr const char* store_name = "view";
constexpr std::size_t unsaved_bytes_max = std::size_t{32} << 20U;
constexpr std::int32_t slots_max = 16;

}  // namespace

local_store::~local_store() {
  storage_.reset();
  if (failure_ && failure_->code == streams::damaged_state) static_cast<void>(keeper_->wipe(slot_));
}

result<void> local_store::open() {
  const auto budget = std::make_shared<streams::cache_budget>(keeper_->cache_bytes(options_.memory_bytes));
  // A frozen former owner on this machine keeps its database locked.
  for (slot_ = {};; ++slot_.partition) {
    auto opened = keeper_->open(slot_, budget, [this](error why) { failure_ = std::move(why); });
    if (!opened && opened.error().code == streams::state_in_use && slot_.partition < slots_max) continue;
    MOLDAU_TRY_ASSIGN(storage_, std::move(opened));
    rows_ = &storage_->rows_of({.name = store_name});
    return status();
  }
}

result<void> local_store::restore(sql::read_context& context, const changelog& from,
                                  const std::function<void()>& on_progress) {
  keeper_ =
      streams::keep_in_rocksdb(options_.folder, {}, options_.warn, streams::database_bytes(options_.memory_bytes));
  changelog_id_ = from.id;
  MOLDAU_TRY(open());
  sql::offset_range unread = from.range;
  std::int64_t in_sync_ms = options_.wall_ms();
  if (const auto saved = storage_->checkpoint_of(store_name)) {
    const offset position(saved->position);
    // A checkpoint is followed by its transaction's marker, and by the new owner's progress with its marker.
    const bool may_lack_tombstones =
        position + 3 < unread.end && in_sync_ms - saved->in_sync_ms > from.tombstone_retention_ms;
    bool is_usable =
        saved->changelog_id == from.id && position >= unread.begin && position <= unread.end && !may_lack_tombstones;
    if (is_usable && from.find_later_record) {
      // After a broker's restore, new records take the offsets of the lost commits that this copy has.
      MOLDAU_TRY_ASSIGN(const offset later, from.find_later_record(saved->in_sync_ms));
      is_usable = later >= position;
    }
    if (is_usable) {
      unread.begin = position;
      in_sync_ms = saved->in_sync_ms;
    } else {
      storage_.reset();
      MOLDAU_TRY(keeper_->wipe(slot_));
      // Another slot may have become free, so its checkpoint needs the same checks.
      return restore(context, from, on_progress);
    }
  }
  storage_->set_restoring(true);
  std::size_t count = 0;
  MOLDAU_TRY(sql::for_each_record(context, unread, [&](const record_view& record) -> result<void> {
    rows_->put(record.key.value_or(bytes_view()), record.value, 0);
    if (++count % 1024 != 0) return {};
    on_progress();
    return needs_saving() ? save(record.offset + 1, in_sync_ms) : result<void>();
  }));
  storage_->set_restoring(false);
  return save(unread.end);
}

bool local_store::needs_saving() const {
  return unsaved_bytes() > std::min(unsaved_bytes_max, options_.memory_bytes / 4);
}

result<void> local_store::save(offset position) {
  return save(position, options_.wall_ms());
}

result<void> local_store::save(offset position, std::int64_t in_sync_ms) {
  MOLDAU_TRY(status());
  const auto done = storage_->commit(
      {{store_name, {.position = position.value(), .changelog_id = changelog_id_, .in_sync_ms = in_sync_ms}}});
  if (!done) failure_ = done.error();
  saved_bytes_ = rows_->totals().bytes;
  return status();
}

result<void> local_store::compact() {
  return streams::compact_files(*storage_);
}

bytes_view prefixed_state::full_key(std::string_view key) {
  return as_bytes(key_.assign(prefix_).append(key));
}

void prefixed_state::check_status() const {
  if (const auto status = store_.status(); !status) throw error(status.error());
}

std::optional<std::string_view> prefixed_state::get(std::string_view key) {
  if (store_.rows().get(full_key(key), value_)) return as_text(value_.bytes);
  check_status();
  return std::nullopt;
}

void prefixed_state::put(std::string_view key, std::string_view value) {
  MOLDAU_ASSERT(!value.empty());
  store_.rows().put(full_key(key), as_bytes(value), 0);
}

void prefixed_state::erase(std::string_view key) {
  store_.rows().put(full_key(key), std::nullopt, 0);
}

void prefixed_state::walk(std::string_view from, std::string_view to, const visitor& visit) {
  if (from >= to) return;
  const std::string end = prefix_ + std::string(to);
  store_.rows().walk(full_key(from), as_bytes(end), [&](bytes_view key, bytes_view value, std::int64_t) {
    return as_text(key) != end && visit(as_text(key).substr(prefix_.size()), as_text(value));
  });
  check_status();
}

}  // namespace moldau::views
