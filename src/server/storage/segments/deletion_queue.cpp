#include "server/storage/segments/deletion_queue.hpp"

#include <chrono>
#include <utility>

#include "server/storage/folder_scan.hpp"

namespace moldau::storage {

void deletion_queue::add(std::vector<std::string> paths, std::int64_t delay_ms) {
  entries_.push_back({.paths = std::move(paths), .due = world_.now() + std::chrono::milliseconds(delay_ms)});
  schedule();
}

void deletion_queue::stop() {
  is_stopped_ = true;
  timer_.reset();
}

void deletion_queue::schedule() {
  if (entries_.empty() || timer_ != nullptr || is_stopped_) return;
  timer_ = world_.post_at(entries_.front().due, [this] {
    timer_.reset();
    background_.spawn(remove_due_files());
  });
}

rt::task<void> deletion_queue::remove_due_files() {
  while (!entries_.empty() && entries_.front().due <= world_.now()) {
    const std::vector<std::string> paths = std::move(entries_.front().paths);
    entries_.erase(entries_.begin());
    // One job for each file: large ones take long, and writes need the same workers.
    for (const std::string& path : paths) {
      if (is_stopped_) co_return;
      const auto done = co_await world_.offload([&] { return remove_files(world_.files(), {path}); });
      // The file is out of use already, and the next start tries again.
      if (!done) world_.log().warn("{}", done.error().message);
    }
  }
  schedule();
}

}  // namespace moldau::storage
