// An open log's use of the records that a repair has set aside.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "core/wire/record_batch.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/log.hpp"

namespace moldau::storage {

rt::task<shared_bytes> log::read_set_aside() {
  const offset from = log_end_;
  // A search that finds nothing may read a whole segment, and the fetch is repeated every second.
  if (set_aside_.empty() || unrestorable_at_ == from) co_return shared_bytes();
  const auto held = co_await changing_.lock();
  if (!usable()) co_return shared_bytes();
  const bool is_compacted = options_.cleanup_compact;
  auto found = co_await world_.offload(
      [&] { return read_set_aside_batches(world_.files(), directory_, set_aside_, from, is_compacted); });
  if (!found) {
    world_.log().warn("the records that {} has set aside can't be read: {}", directory_, found.error().message);
    co_return shared_bytes();
  }
  if (found->empty()) unrestorable_at_ = from;
  wire::batch_iterator walk(*found);
  for (auto batch = walk.next(); batch && *batch; batch = walk.next()) restored_end_ = (*batch)->next_offset();
  co_return *std::move(found);
}

void log::remove_passed_set_aside() {
  const auto is_passed = [this](const set_aside_file& one) { return one.end <= synced_end(); };
  if (is_removing_set_aside_ || std::ranges::none_of(set_aside_, is_passed)) return;
  is_removing_set_aside_ = true;
  background_.spawn([](log& self) -> rt::task<void> {
    const auto held = co_await self.changing_.lock();
    co_await self.remove_set_aside(self.synced_end());
    self.is_removing_set_aside_ = false;
  }(*this));
}

rt::task<void> log::remove_set_aside(offset end) {
  if (!usable()) co_return;
  std::vector<std::string> paths;
  for (const set_aside_file& one : set_aside_) {
    if (one.end <= end) paths.push_back(rt::join_path(directory_, one.name));
  }
  if (paths.empty()) co_return;
  std::erase_if(set_aside_, [end](const set_aside_file& one) { return one.end <= end; });
  const auto done = co_await world_.offload([&]() -> result<void> {
    MOLDAU_TRY(remove_files(world_.files(), paths));
    return world_.files().sync_directory(directory_);
  });
  if (!done) sync_.fail(done.error());
}

rt::task<void> log::abandon_set_aside() {
  if (!usable() || set_aside_.empty()) co_return;
  const std::vector<set_aside_file> kept = std::exchange(set_aside_, {});
  const std::string prefix = "lost-" + std::to_string(world_.wall_ms()) + "-";
  const auto done = co_await world_.offload([&]() -> result<void> {
    for (const set_aside_file& one : kept) {
      MOLDAU_TRY(
          world_.files().rename(rt::join_path(directory_, one.name), rt::join_path(directory_, prefix + one.name)));
    }
    return world_.files().sync_directory(directory_);
  });
  if (!done) co_return sync_.fail(done.error());
  world_.log().warn(
      "{} is in sync without having finished its repair. The files {}* there may hold records that no replica has. "
      "Delete them once you are sure that they aren't needed",
      directory_, prefix);
}

}  // namespace moldau::storage
