#include "server/tiering/download_cache.hpp"

#include <chrono>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/file_names.hpp"
#include "server/tiering/object_keys.hpp"

namespace moldau::tiering {
namespace {

constexpr auto unread_chunk_time = std::chrono::seconds(5);
constexpr auto failed_download_time = std::chrono::seconds(1);
constexpr auto recent_failure_time = std::chrono::minutes(1);
constexpr std::int64_t manifest_position = -1;
/// Bounds the number of entries, which some calls walk.
constexpr std::uint64_t entry_overhead_bytes = 16U << 10U;

}  // namespace

download_cache::entry* download_cache::find(const key& id) {
  const auto found = index_.find(id);
  if (found == index_.end()) return nullptr;
  entry& one = *found->second;
  if (!one.error.empty() && one.is_error_reported && core_.world().now() >= one.kept_until) {
    erase(found->second);
    return nullptr;
  }
  entries_.splice(entries_.end(), entries_, found->second);
  return &one;
}

result<void> download_cache::check_ready(entry& found) {
  if (!found.is_loading && found.error.empty()) return {};
  // A client retries an error at once, so further fetches wait for the next attempt.
  if (found.is_loading || std::exchange(found.is_error_reported, true)) return fail(errc::would_block);
  return fail(errc::kafka_storage_error, found.error);
}

result<std::shared_ptr<const manifest>> download_cache::find_manifest(const replica::partition& partition,
                                                                      const metadata::remote_segment& segment) {
  entry& found = find_or_start_manifest(partition, segment);
  MOLDAU_TRY(check_ready(found));
  found.kept_until = core_.world().now() + unread_chunk_time;
  return found.described;
}

void download_cache::prefetch_manifest(const replica::partition& partition, const metadata::remote_segment& segment) {
  find_or_start_manifest(partition, segment);
}

download_cache::entry& download_cache::find_or_start_manifest(const replica::partition& partition,
                                                              const metadata::remote_segment& segment) {
  if (entry* found = find({partition.id(), segment.attempt, manifest_position})) return *found;
  // A reader that has its chunk must get the manifests too, so these small ones always find room.
  make_room(segment.manifest_bytes, capacity_bytes_);
  entry& added = add({partition.id(), segment.attempt, manifest_position}, segment.manifest_bytes);
  core_.spawn(load_manifest(added, core_.folder_of(partition), segment));
  return added;
}

result<shared_bytes> download_cache::find_chunk(const replica::partition& partition,
                                                const metadata::remote_segment& segment, const chunk& wanted) {
  if (entry* found = find({partition.id(), segment.attempt, wanted.position})) {
    MOLDAU_TRY(check_ready(*found));
    found->kept_until = core_.world().now() + unread_chunk_time;
    return found->batches;
  }
  if (make_room(wanted.size_bytes, capacity_bytes_)) {
    start_chunks(partition, segment, {&wanted, 1});
  } else {
    crowded_out_.insert(partition.id());
  }
  return fail(errc::would_block);
}

bool download_cache::touch(const replica::partition& partition, const metadata::remote_segment& segment,
                           const chunk& wanted) {
  return find({partition.id(), segment.attempt, wanted.position}) != nullptr;
}

std::uint64_t download_cache::prefetch_share_bytes(const topic_id_partition& id) const {
  const rt::time_point now = core_.world().now();
  std::uint64_t partitions = 1;
  const topic_id_partition* counted = &id;
  // A reader keeps its manifest, and the index is sorted by partition.
  for (const auto& [place, one] : index_) {
    const topic_id_partition& other = std::get<0>(place);
    if (other == id || other == *counted || (!one->is_loading && one->kept_until <= now)) continue;
    counted = &other;
    ++partitions;
  }
  return prefetch_bytes_max() / partitions;
}

bool download_cache::prefetch(const replica::partition& partition, const metadata::remote_segment& segment,
                              std::span<const chunk> wanted) {
  if (!crowded_out_.empty() || !make_room(size_bytes_of(wanted), prefetch_bytes_max())) return false;
  start_chunks(partition, segment, wanted);
  return true;
}

void download_cache::release(const replica::partition& partition, const metadata::remote_segment& segment,
                             const chunk& done) {
  if (entry* found = find({partition.id(), segment.attempt, done.position})) found->kept_until = {};
  wake_crowded_out();
}

bool download_cache::make_room(std::uint64_t size_bytes, std::uint64_t kept_max) {
  const rt::time_point now = core_.world().now();
  const auto is_kept = [&](const entry& one) { return one.is_loading || one.kept_until > now; };
  std::uint64_t kept_bytes = 0;
  for (const entry& one : entries_) {
    if (is_kept(one) && std::get<2>(one.id) != manifest_position) kept_bytes += one.size_bytes;
  }
  // One chunk always fits, even if it is larger than the cache.
  if (kept_bytes > 0 && kept_bytes + size_bytes > kept_max) return false;
  for (auto at = entries_.begin(); at != entries_.end() && size_bytes_ + size_bytes > capacity_bytes_;) {
    if (const auto one = at++; !is_kept(*one)) erase(one);
  }
  return true;
}

void download_cache::erase(std::list<entry>::iterator which) {
  size_bytes_ -= which->size_bytes;
  index_.erase(which->id);
  entries_.erase(which);
}

download_cache::entry& download_cache::add(const key& id, std::uint64_t size_bytes) {
  const auto place = entries_.insert(entries_.end(), {.id = id, .size_bytes = entry_overhead_bytes + size_bytes});
  const bool is_new = index_.emplace(id, place).second;
  MOLDAU_ASSERT(is_new);
  size_bytes_ += place->size_bytes;
  crowded_out_.erase(std::get<0>(id));
  return *place;
}

void download_cache::start_chunks(const replica::partition& partition, const metadata::remote_segment& segment,
                                  std::span<const chunk> wanted) {
  std::vector<entry*> added;
  for (const chunk& one : wanted)
    added.push_back(&add({partition.id(), segment.attempt, one.position}, one.size_bytes));
  core_.spawn(load_chunks(std::move(added), core_.folder_of(partition), segment, {wanted.begin(), wanted.end()}));
}

rt::task<void> download_cache::load_manifest(entry& into, std::string folder, metadata::remote_segment segment) {
  auto got = co_await core_.download_manifest(folder, segment, true);
  result<void> done;
  if (got) {
    into.described = std::make_shared<const manifest>(*std::move(got));
  } else {
    done = std::unexpected(got.error());
  }
  finish(into, done);
  announce(std::get<0>(into.id), folder, segment, done);
}

rt::task<void> download_cache::load_chunks(std::vector<entry*> into, std::string folder,
                                           metadata::remote_segment segment, std::vector<chunk> wanted) {
  const topic_id_partition id = std::get<0>(into.front()->id);
  const std::string object =
      segment_folder(folder, segment) + storage::segment_file_name(segment.base, storage::names::log);
  const auto download = [&]() -> rt::task<result<chunk_receiver>> {
    MOLDAU_CO_TRY(co_await core_.pace_download(id, size_bytes_of(wanted)));
    co_return co_await core_.download_chunks({.key = object, .is_urgent = true}, wanted, chunk_receiver::mode::keep);
  };
  result<chunk_receiver> got = co_await download();
  result<void> all;
  // A damaged chunk must not keep readers from the others.
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    result<void> done;
    if (!got) {
      done = std::unexpected(got.error());
    } else if (!got->is_intact(i)) {
      done = damaged_range(object, wanted[i].position, wanted[i].size_bytes);
    } else {
      into[i]->batches = got->take(i);
      core_.downloaded_bytes().add(wanted[i].size_bytes);
    }
    finish(*into[i], done);
    if (all) all = std::move(done);
  }
  announce(id, folder, segment, all);
}

void download_cache::finish(entry& loaded, const result<void>& done) {
  loaded.is_loading = false;
  loaded.kept_until = core_.world().now() + (done ? unread_chunk_time : failed_download_time);
  if (done) return;
  loaded.error = done.error().message.empty() ? std::string(name(done.error().code)) : done.error().message;
  size_bytes_ -= std::exchange(loaded.size_bytes, entry_overhead_bytes) - entry_overhead_bytes;
}

void download_cache::announce(topic_id_partition id, const std::string& folder, const metadata::remote_segment& segment,
                              const result<void>& done) {
  if (done) {
    core_.note_success(core_context::activity::download);
  } else {
    // Retention may have deleted the segment meanwhile.
    const replica::partition* partition = core_.shard().find_partition(id);
    if (partition != nullptr && partition->log_start() < segment.end) {
      core_.note_failure(core_context::activity::download, folder, done.error());
    }
    wake_crowded_out();
  }
  wake(id);
}

void download_cache::wake(const topic_id_partition& id) {
  if (replica::partition* partition = core_.shard().find_partition(id)) partition->notify_remote_readers();
}

void download_cache::wake_crowded_out() {
  for (const topic_id_partition& id : std::exchange(crowded_out_, {})) wake(id);
}

std::string download_cache::last_error(const topic_id_partition& id) const {
  for (auto at = index_.lower_bound({id, 0, manifest_position}); at != index_.end() && std::get<0>(at->first) == id;
       ++at) {
    const entry& one = *at->second;
    if (!one.error.empty() && core_.world().now() < one.kept_until + recent_failure_time) return one.error;
  }
  return {};
}

}  // namespace moldau::tiering
