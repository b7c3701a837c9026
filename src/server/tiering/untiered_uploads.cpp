#include "server/tiering/untiered_uploads.hpp"

#include <utility>

#include "server/storage/file_names.hpp"
#include "server/tiering/garbage.hpp"

namespace moldau::tiering {
namespace {

bool leads_without_tiering(const replica::partition& partition) {
  return partition.leads() && !partition.log().options().is_tiered && partition.remote() == nullptr;
}

}  // namespace

void untiered_uploads::update(const replica::partition& partition) {
  if (!leads_without_tiering(partition)) return;
  const auto known = has_uploads_.find(partition.id());
  if (known != has_uploads_.end() && !known->second) return;
  if (partition.log().log_start() == offset(0)) {
    has_uploads_[partition.id()] = false;
    return;
  }
  due_folders_[partition.id()] = core_.folder_of(partition);
  if (!std::exchange(is_searching_, true)) core_.spawn(search());
}

void untiered_uploads::forget_removed_partitions() {
  std::erase_if(has_uploads_, [&](const auto& one) { return core_.shard().find_partition(one.first) == nullptr; });
}

rt::task<void> untiered_uploads::search() {
  while (!due_folders_.empty() && !core_.is_stopping()) {
    const auto due = due_folders_.extract(due_folders_.begin());
    bool is_found = false;
    const auto note = [&](const object_store::entry& one) -> rt::task<result<void>> {
      is_found |= one.key.ends_with(storage::names::log);
      co_return result<void>();
    };
    if (co_await for_each_object(core_, object_store::operation::list, due.mapped(), note)) {
      has_uploads_[due.key()] = is_found;
    } else {
      // The next round tries again.
      due_folders_.clear();
    }
  }
  is_searching_ = false;
}

bool untiered_uploads::exist_for(const replica::partition& partition) const {
  const auto known = has_uploads_.find(partition.id());
  return known != has_uploads_.end() && known->second && leads_without_tiering(partition);
}

}  // namespace moldau::tiering
