#include "server/broker/quorum/applied_metadata.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/crc32c.hpp"
#include "core/rt/file.hpp"
#include "moldau/core/bytes.hpp"
#include "server/storage/checked_numbers.hpp"

namespace moldau::broker {
namespace {

/// One disk sector.
constexpr std::size_t applied_slot_bytes = 512;
/// Owner, sequence, offset, epoch, checksum and next producer id.
constexpr std::size_t applied_slot_numbers = 6;

}  // namespace

applied_metadata::applied_metadata(rt::world& world, const std::vector<std::string>& directories,
                                   const std::vector<directory_id>& ids)
    : world_(world) {
  MOLDAU_ASSERT(directories.size() == ids.size());
  for (std::size_t i = 0; i < directories.size(); ++i) {
    files_.push_back({.directory = directories[i],
                      .owner = bytes::crc32c(ids[i].bytes()),
                      .saving = std::make_unique<storage::async_mutex>(world)});
  }
}

void applied_metadata::load_slots(directory_file& file, std::string_view content) {
  std::vector<std::int64_t> latest;
  for (; content.size() >= applied_slot_bytes; content.remove_prefix(applied_slot_bytes)) {
    const std::string_view slot = content.substr(0, applied_slot_bytes);
    auto numbers = storage::parse_checked_numbers(slot.substr(0, slot.find_last_not_of(' ') + 1));
    if (!numbers || numbers->size() != applied_slot_numbers) continue;
    if ((*numbers)[0] != file.owner || (*numbers)[1] <= file.sequence) continue;
    file.sequence = (*numbers)[1];
    latest = *std::move(numbers);
  }
  if (latest.empty()) return;
  next_producer_id_ = std::max(next_producer_id_, producer_id(latest[5]));
  if (batch_ && batch_->last >= offset(latest[2])) return;
  batch_ = committed_batch{.last = offset(latest[2]),
                           .epoch = leader_epoch(static_cast<std::int32_t>(latest[3])),
                           .crc = static_cast<std::uint32_t>(latest[4])};
}

rt::task<void> applied_metadata::load() {
  for (directory_file& file : files_) {
    const std::string path = rt::join_path(file.directory, file_name);
    const auto content = co_await world_.offload([&] { return world_.files().read_file(path); });
    if (content) {
      load_slots(file, as_text(*content));
    } else if (content.error().code != errc::not_found) {
      world_.log().warn("{}: a rollback of the metadata may go unnoticed", content.error().message);
    }
    std::string acceptance_file = rt::join_path(file.directory, acceptance_file_name);
    const auto acceptance = co_await world_.offload([&] { return world_.files().read_file(acceptance_file); });
    if (!acceptance) continue;
    acceptance_files_.push_back(std::move(acceptance_file));
    accepts_missing_folders_ = accepts_missing_folders_ || as_text(*acceptance).contains(missing_folders_word);
  }
  if (accepts_older()) batch_.reset();
}

void applied_metadata::advance(const committed_batch& batch, producer_id next_producer_id) {
  MOLDAU_ASSERT(!batch_ || batch.last > batch_->last);
  batch_ = batch;
  next_producer_id_ = std::max(next_producer_id_, next_producer_id);
}

rt::task<result<void>> applied_metadata::save(std::size_t directory) {
  directory_file& file = files_.at(directory);
  if (!batch_) co_return result<void>{};
  const auto alone = co_await file.saving->lock();
  if (file.workers == nullptr) file.workers = &rt::host_disks::of(world_).add_worker_group();
  rt::worker_group_world disk(world_, *file.workers);
  const std::int64_t sequence = file.sequence + 1;
  const std::array<std::int64_t, applied_slot_numbers> numbers{
      file.owner, sequence, batch_->last.value(), batch_->epoch.value(), batch_->crc, next_producer_id_.value()};
  std::string slot = storage::encode_checked_numbers(numbers);
  slot.resize(applied_slot_bytes, ' ');
  const std::string path = rt::join_path(file.directory, file_name);
  const bool is_new = file.sequence == 0;
  const auto written = co_await disk.offload([&]() -> result<void> {
    if (is_new) return world_.files().write_file_atomically(path, as_bytes(slot + slot));
    MOLDAU_TRY_ASSIGN(const auto opened, world_.files().open(path, rt::open_mode::write));
    MOLDAU_TRY(opened->write_at(static_cast<std::uint64_t>(sequence % 2) * applied_slot_bytes, as_bytes(slot)));
    return opened->sync_data();
  });
  if (written) file.sequence = sequence;
  if (written || !is_new || written.error().code != errc::disk_full) co_return written;
  if (!std::exchange(file.has_warned, true)) {
    world_.log().warn("{}: until there is space, a rollback of the metadata goes unnoticed", written.error().message);
  }
  co_return result<void>{};
}

std::string applied_metadata::acceptance_path() const {
  if (accepts_older()) return acceptance_files_.front();
  return rt::join_path(files_.at(0).directory, acceptance_file_name);
}

rt::task<result<void>> applied_metadata::end_acceptance() {
  const std::vector<std::string> paths = std::exchange(acceptance_files_, {});
  co_return co_await world_.offload([&]() -> result<void> {
    for (const std::string& path : paths) {
      MOLDAU_TRY(world_.files().remove(path));
      MOLDAU_TRY(world_.files().sync_directory(rt::parent_path(path)));
    }
    return {};
  });
}

}  // namespace moldau::broker
