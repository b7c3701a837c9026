#include "server/tiering/forgotten_segments.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <tuple>
#include <vector>

#include "server/storage/file_names.hpp"
#include "server/tiering/garbage.hpp"
#include "server/tiering/object_keys.hpp"
#include "server/tiering/store_marker.hpp"
#include "server/tiering/stored_segment.hpp"
#include "server/tiering/upload.hpp"

namespace moldau::tiering {
namespace {

constexpr auto relist_commit_timeout = std::chrono::seconds(30);
/// A download may be damaged though its object isn't.
constexpr int relist_reads_max = 3;

/// An upload, as far as the keys of its objects tell.
struct found_upload {
  metadata::remote_segment segment{.base = no_offset, .end = no_offset};
  bool is_kept = false;
};

/// The uploads that have their batches, which are written last. They are sorted by number, and the longest comes first.
rt::task<result<std::vector<found_upload>>> list_complete_uploads(core_context& core, std::string folder) {
  std::map<std::string, found_upload> by_folder;
  const auto note = [&](const object_store::entry& one) -> rt::task<result<void>> {
    const auto named = parse_segment_key(folder, one.key);
    if (!named) co_return result<void>();
    found_upload& upload = by_folder[segment_folder(folder, *named)];
    upload.segment.number = named->number;
    upload.segment.attempt = named->attempt;
    const std::string_view name = std::string_view(one.key).substr(one.key.rfind('/') + 1);
    if (const auto base = storage::parse_segment_file_name(name, storage::names::log)) upload.segment.base = *base;
    if (const auto end = storage::parse_segment_file_name(name, storage::names::snapshot)) upload.segment.end = *end;
    upload.is_kept |= name == keep_marker_name;
    co_return result<void>();
  };
  // The listing of an empty mount point proves nothing.
  MOLDAU_CO_TRY(co_await ensure_store_marker(core));
  MOLDAU_CO_TRY(co_await for_each_object(core, object_store::operation::list, folder, note));
  MOLDAU_CO_TRY(co_await check_store_marker(core));
  std::vector<found_upload> out;
  for (const auto& [name, one] : by_folder) {
    if (one.segment.base != no_offset && one.segment.end > one.segment.base) out.push_back(one);
  }
  std::ranges::sort(out, {}, [](const found_upload& one) {
    return std::tuple(one.segment.number, -one.segment.end.value(), one.segment.attempt);
  });
  co_return out;
}

std::shared_ptr<const metadata::remote_log> remote_log_of(const replica::partition& partition) {
  return partition.remote() != nullptr ? partition.remote() : std::make_shared<const metadata::remote_log>();
}

/// This epoch's records differ from those that an earlier upload has at the same offsets.
offset inherited_end_of(const replica::partition& leader) {
  return std::max(leader.followers().began_at(), leader.log().epochs().start_of(leader.epoch()).value_or(offset(0)));
}

bool is_forgotten(const found_upload& one, const metadata::remote_log& remote) {
  return !one.is_kept && one.segment.number >= remote.next_number && one.segment.end > remote.start;
}

/// Null if the next forgotten upload can't fill the gap between the tiers.
const found_upload* find_next_to_relist(const std::vector<found_upload>& uploads, const replica::partition& leader) {
  const auto remote = remote_log_of(leader);
  const auto next = std::ranges::find_if(uploads, [&](const auto& one) { return is_forgotten(one, *remote); });
  if (next == uploads.end() || !has_gap_between_tiers(leader)) return nullptr;
  const metadata::remote_segment& segment = next->segment;
  if (segment.base >= leader.log().log_start()) return nullptr;
  if (!remote->segments.empty() && segment.base < remote->end()) return nullptr;
  // A marked upload is of another history, and either may be the one that the leader's log continues.
  const auto is_rival = [&](const found_upload& one) {
    return one.is_kept && one.segment.base < segment.end && one.segment.end > segment.base;
  };
  return std::ranges::any_of(uploads, is_rival) ? nullptr : &*next;
}

bool fits_between_tiers(const stored_segment& found, const replica::partition& leader) {
  const storage::log& log = leader.log();
  const offset end = found.segment.end;
  if (end > std::max(inherited_end_of(leader), log.log_start())) return false;
  if (found.epochs.empty()) return true;
  const auto remote = remote_log_of(leader);
  if (!remote->epochs.empty() && found.epochs.front().epoch < remote->epochs.back().epoch) return false;
  const leader_epoch last = found.epochs.back().epoch;
  if (end > log.log_start()) return log.epochs().epoch_for(end - 1) == last;
  return last <= (log.epochs().entries().empty() ? leader.epoch() : log.epochs().entries().front().epoch);
}

rt::task<result<void>> commit_relisting(core_context& core, topic_id_partition id, leader_epoch epoch,
                                        stored_segment found, bool is_first) {
  // The controller takes only the next number, and only for a partition that has its entry.
  metadata::remote_change change{.id = id,
                                 .current_epoch = epoch,
                                 .start = is_first ? found.segment.base : offset(0),
                                 .next_number = found.segment.number};
  MOLDAU_CO_TRY(co_await change_remote_log(core, change, core.world().now() + relist_commit_timeout));
  ++change.next_number;
  change.segments = {found.segment};
  change.epochs = std::move(found.epochs);
  co_return co_await change_remote_log(core, change, core.world().now() + relist_commit_timeout);
}

}  // namespace

bool has_gap_between_tiers(const replica::partition& partition) {
  return partition.log().log_start() > (partition.remote() != nullptr ? partition.remote()->end() : offset(0));
}

rt::task<result<void>> relist_forgotten_segments(core_context& core, topic_id_partition id, leader_epoch epoch) {
  const replica::partition* leader = core.find_led(id, epoch);
  if (leader == nullptr) co_return fail(errc::not_leader_or_follower);
  if (!leader->log().options().is_tiered || !has_gap_between_tiers(*leader)) co_return result<void>();
  const std::string name = storage::partition_directory_name(leader->topic(), id.partition);
  MOLDAU_CO_TRY_ASSIGN(const auto uploads, co_await list_complete_uploads(core, core.folder_of(*leader)));
  for (int reads = 1; (leader = core.find_led(id, epoch)) != nullptr; ++reads) {
    const found_upload* next = find_next_to_relist(uploads, *leader);
    if (next == nullptr) co_return result<void>();
    const auto found = co_await read_stored_segment(core, id, epoch, next->segment);
    if (!found && (found.error().code == errc::corrupt_message || found.error().code == errc::not_found)) {
      if (reads < relist_reads_max) continue;
      core.log().error("a forgotten segment of {} can't be listed again: {}", name, found.error().message);
      co_return result<void>();
    }
    MOLDAU_CO_TRY(found);
    leader = core.find_led(id, epoch);
    if (leader == nullptr) break;
    if (!fits_between_tiers(*found, *leader)) co_return result<void>();
    MOLDAU_CO_TRY(co_await commit_relisting(core, id, epoch, *found, !leader->has_remote_segments()));
    core.log().warn("{} serves the offsets {} to {} again: the metadata had forgotten their uploaded segment", name,
                    found->segment.base.value(), found->segment.end.value());
    reads = 0;
  }
  co_return fail(errc::not_leader_or_follower);
}

rt::task<result<void>> keep_forgotten_segments(core_context& core, topic_id_partition id, leader_epoch epoch) {
  const replica::partition* leader = core.find_led(id, epoch);
  if (leader == nullptr) co_return fail(errc::not_leader_or_follower);
  const std::string folder = core.folder_of(*leader);
  const auto remote = remote_log_of(*leader);
  const offset local_start = leader->log().log_start();
  const offset inherited_end = inherited_end_of(*leader);

  MOLDAU_CO_TRY_ASSIGN(auto uploads, co_await list_complete_uploads(core, folder));
  std::erase_if(uploads, [&](const found_upload& one) {
    if (!is_forgotten(one, *remote)) return true;
    return std::max(one.segment.base, remote->start) >= local_start && one.segment.end <= inherited_end;
  });
  if (uploads.empty()) co_return result<void>();

  // A deposed leader would take its successor's uploads for forgotten ones. The controller checks the epoch first.
  const auto confirmed = co_await core.commit({.id = id, .current_epoch = epoch});
  if (!confirmed && confirmed.error().code != errc::invalid_config) co_return confirmed;
  const auto content = shared_bytes::copy_of(
      as_bytes(std::string_view("The metadata doesn't list this segment. It may be the only copy of its records.\n")));
  for (const found_upload& one : uploads) {
    MOLDAU_CO_TRY(co_await core.send({.what = object_store::operation::put,
                                      .key = segment_folder(folder, one.segment) + std::string(keep_marker_name),
                                      .body = content}));
  }
  co_return result<void>();
}

}  // namespace moldau::tiering
