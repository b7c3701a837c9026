#include "streams/runtime/restore/global_state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"

/// The checkpoint under a store's own name holds its topic's id and number of partitions, or position 0 if the rows are
/// invalid. Each partition has another one.
namespace moldau::streams {
namespace {

/// Instances that share a state folder take the first database that is free.
constexpr std::int32_t global_folders_max = 64;

/// The name tells the form of the keys, so that rows in the other form are read again.
std::string partition_checkpoint_name(const topology_parts& parts, const store_spec& store, partition_id partition) {
  const interpreter_hooks* const hooks = parts.interpreter.get();
  const bool is_canonical = hooks != nullptr && hooks->has_ambiguous_keys() && hooks->uses_canonical_keys();
  return fmt::format("{}:{}{}", store.name, partition.value(), is_canonical ? ":canonical" : "");
}

std::vector<const store_spec*> global_stores_on_disk(const topology_parts& parts) {
  std::vector<const store_spec*> out;
  for (const global_store_spec& each : parts.globals) {
    const store_spec& store = parts.stores.find(each.store)->second;
    if (!store.in_memory) out.push_back(&store);
  }
  return out;
}

}  // namespace

class global_state::locked_rows final : public row_map {
 public:
  locked_rows(const global_state& of, row_map& rows) : of_(of), rows_(rows) {}

  bool get(bytes_view key, stored_value& into) override {
    const std::lock_guard held(of_.mutex_);
    const bool is_found = rows_.get(key, into);
    throw_failure();
    return is_found;
  }
  void put(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) override {
    const std::lock_guard held(of_.mutex_);
    rows_.put(key, value, timestamp_ms);
  }
  void walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) override {
    const std::lock_guard held(of_.mutex_);
    rows_.walk(from, to, visit);
    throw_failure();
  }
  [[nodiscard]] row_totals totals() const override {
    const std::lock_guard held(of_.mutex_);
    return rows_.totals();
  }

 private:
  /// The reading task would take a failed read for a missing row. No error policy skips a record with this code.
  void throw_failure() const {
    if (of_.failure_) throw record_refused(errc::network_exception, "a global table failed: " + of_.failure_->message);
  }

  const global_state& of_;
  row_map& rows_;
};

bool global_state::needs_disk(const topology_parts& parts) {
  return !global_stores_on_disk(parts).empty();
}

global_state::~global_state() {
  if (!failure_ || failure_->code != damaged_state) return;
  storage_.reset();
  // If this fails, the next start meets the damage again and says so.
  static_cast<void>(with_.storage.wipe(folder_));
}

result<void> global_state::open_storage() {
  while (true) {
    auto opened = with_.storage.open(folder_, with_.caches, [this](const error& why) {
      const std::lock_guard held(mutex_);
      if (!failure_) failure_ = why;
    });
    if (opened) {
      storage_ = *std::move(opened);
      return {};
    }
    if (opened.error().code != state_in_use || folder_.partition + 1 == global_folders_max) {
      return std::unexpected(opened.error());
    }
    ++folder_.partition;
  }
}

void global_state::open(const topic_facts& facts) {
  const result<void> opened = open_saved_rows(facts);
  if (opened) return;
  // The topics have all rows, so only memory and the time to start are at stake.
  with_.warn("the global tables are kept in memory, outside of state.memory.max.bytes, and read in full: {}",
             opened.error().message);
  storage_ = make_memory_storage();
  failure_.reset();
  const std::optional<std::string> stale = load_positions(facts);
  MOLDAU_ASSERT(!stale);
}

result<void> global_state::open_saved_rows(const topic_facts& facts) {
  if (needs_disk(with_.plan.parts())) MOLDAU_TRY(open_storage());
  std::optional<std::string> stale = load_positions(facts);
  if (failure_ && failure_->code == damaged_state) stale = std::exchange(failure_, std::nullopt)->message;
  if (stale) {
    with_.warn("{}: the global tables are read from the beginning of their topics", *stale);
    storage_.reset();
    MOLDAU_TRY(with_.storage.wipe(folder_));
    MOLDAU_TRY(open_storage());
    // Another instance may have taken the folder meanwhile, and then this one has opened the next.
    if (const auto again = load_positions(facts)) return fail(state_in_use, *again);
  }
  return check_failure();
}

std::optional<std::string> global_state::load_positions(const topic_facts& facts) {
  const std::int64_t now_ms = with_.home.wall_ms();
  positions_.clear();
  for (const auto& [partition, topic] : facts) {
    positions_[partition] = {.position = topic.begin, .changelog_id = topic.id, .in_sync_ms = now_ms};
  }
  for (const store_spec* store : global_stores_on_disk(with_.plan.parts())) {
    // This deletes a checkpoint that has no rows.
    static_cast<void>(storage_->rows_of(*store));
    const std::optional<store_checkpoint> whole = storage_->checkpoint_of(store->name);
    if (!whole) continue;
    if (whole->position == 0) return fmt::format("store {} has missed changes of its topic", store->name);
    for (std::int32_t number = 0; number < whole->position; ++number) {
      const topic_partition partition{store->source_topic, partition_id(number)};
      const auto topic = facts.find(partition);
      const auto saved =
          storage_->checkpoint_of(partition_checkpoint_name(with_.plan.parts(), *store, partition.partition));
      if (topic == facts.end() || !saved || topic->second.id != whole->changelog_id) {
        return fmt::format(
            "store {} belongs to another topic, or to one that has been deleted, or has keys in another form",
            store->name);
      }
      if (const auto why = why_stale(*saved, topic->second, now_ms)) {
        return fmt::format("store {} {}", store->name, *why);
      }
      const std::int64_t age_max_ms = with_.options.state_age_max_ms;
      if (age_max_ms >= 0 && now_ms - saved->in_sync_ms > age_max_ms) {
        return fmt::format("store {} is older than state.cleanup.dir.max.age.ms", store->name);
      }
      if (saved->position > 0) positions_[partition] = *saved;
    }
  }
  return std::nullopt;
}

row_map& global_state::rows_of(const store_spec& store) {
  row_map& rows = store.in_memory ? in_memory_.emplace_back() : storage_->rows_of(store);
  return *rows_.emplace_back(std::make_unique<locked_rows>(*this, rows));
}

offset global_state::position_of(const topic_partition& partition) const {
  const auto found = positions_.find(partition);
  return offset(found == positions_.end() ? 0 : found->second.position);
}

void global_state::advance(const topic_partition& partition, offset next) {
  const auto [entry, is_new] = positions_.try_emplace(partition);
  if (is_new) entry->second.in_sync_ms = with_.home.wall_ms();
  has_changed_ |= is_new || next.value() > entry->second.position;
  entry->second.position = std::max(entry->second.position, next.value());
}

void global_state::mark_in_sync(const topic_partition& partition, std::int64_t time_ms) {
  positions_[partition].in_sync_ms = time_ms;
  has_changed_ = true;
}

void global_state::invalidate() {
  is_valid_ = false;
  has_changed_ = true;
}

bool global_state::is_memory_short() const {
  const std::lock_guard held(mutex_);
  return storage_ && storage_->uncommitted_bytes() > with_.caches->uncommitted_bytes_max();
}

result<void> global_state::save() {
  const std::lock_guard held(mutex_);
  MOLDAU_TRY(check_failure());
  if (!storage_ || (!has_changed_ && storage_->uncommitted_bytes() == 0)) return {};
  std::map<std::string, store_checkpoint> checkpoints;
  for (const store_spec* store : global_stores_on_disk(with_.plan.parts())) {
    store_checkpoint& whole = checkpoints[store->name];
    for (const auto& [partition, position] : positions_) {
      if (partition.topic != store->source_topic || !is_valid_) continue;
      checkpoints[partition_checkpoint_name(with_.plan.parts(), *store, partition.partition)] = position;
      if (whole.position++ == 0) whole.changelog_id = position.changelog_id;
    }
  }
  if (const result<void> saved = storage_->commit(checkpoints); !saved) failure_ = saved.error();
  has_changed_ = false;
  return check_failure();
}

result<void> global_state::check_failure() const {
  const std::lock_guard held(mutex_);
  if (!failure_) return {};
  return fail(failure_->code, "a global table failed: " + failure_->message);
}

}  // namespace moldau::streams
