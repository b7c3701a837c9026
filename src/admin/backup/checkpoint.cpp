#include "admin/backup/checkpoint.hpp"

#include <utility>

namespace moldau::backup {
namespace {

/// About a hundred times an entry's own size.
constexpr std::size_t copied_bytes_per_entry = 16U << 10U;

}  // namespace

void checkpoint_writer::reset(catalog progress) {
  const std::lock_guard held(mutex_);
  progress_ = std::move(progress);
  entries_ = partitions_of(progress_.topics).size() + progress_.pieces().size();
}

void checkpoint_writer::add_piece(archive& store, const topic_partition& of, const saved_partition& now,
                                  std::size_t bytes) {
  {
    const std::lock_guard held(mutex_);
    progress_.partition(of) = now;
    unsaved_bytes_ += bytes;
    if (unsaved_bytes_ < ++entries_ * copied_bytes_per_entry) return;
  }
  flush(store);
}

void checkpoint_writer::flush(archive& store) {
  // The lock covers the write, so that an older checkpoint can't replace a newer one.
  const std::lock_guard held(mutex_);
  // A backup is just as good without its checkpoint, so a failure only means that the next piece tries again.
  if (unsaved_bytes_ > 0 && store.write_checkpoint(progress_)) unsaved_bytes_ = 0;
}

}  // namespace moldau::backup
