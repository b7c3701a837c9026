#include "tiering/forgotten_segments.hpp"

#include <algorithm>
#include <map>

#include "storage/file_names.hpp"
#include "tiering/garbage.hpp"
#include "tiering/object_keys.hpp"
#include "tiering/store_marker.hpp"

namespace moldau::tiering {
namespace {

/// An upload, as far as the names of its objects tell.
struct unlisted_upload {
  std::optional<offset> base;
  std::optional<offset> end;
  bool is_kept = false;
};

/// The uploads with a number from `first_number` on, by their folders.
rt::task<result<std::map<std::string, unlisted_upload>>> list_uploads_from(core_context& core,
                                                                           const std::string& folder,
                                                                           std::int64_t first_number) {
  std::map<std::string, unlisted_upload> out;
  const auto note = [&](const object_store::entry& one) -> rt::task<result<void>> {
    const auto segment = parse_segment_key(folder, one.key);
    if (!segment || segment->number < first_number) co_return result<void>();
    unlisted_upload& upload = out[segment_folder(folder, *segment)];
    const std::string_view name = std::string_view(one.key).substr(one.key.rfind('/') + 1);
    if (const auto base = storage::parse_segment_file_name(name, storage::names::log)) upload.base = base;
    if (const auto end = storage::parse_segment_file_name(name, storage::names::snapshot)) upload.end = end;
    upload.is_kept |= name == keep_marker_name;
    co_return result<void>();
  };
  MOLDAU_CO_TRY(co_await for_each_object(core, object_store::operation::list, folder, note));
  co_return out;
}

}  // namespace

rt::task<result<void>> keep_forgotten_segments(core_context& core, topic_id_partition id, leader_epoch epoch) {
  const replica::partition* partition = core.find_led(id, epoch);
  if (partition == nullptr) co_return fail(errc::not_leader_or_follower);
  const std::string folder = core.folder_of(*partition);
  const auto remote = partition->remote() != nullptr ? partition->remote() : std::make_shared<metadata::remote_log>();
  const offset local_start = partition->log().log_start();
  // This epoch's records differ from those that an earlier upload has at the same offsets.
  const offset inherited_end =
      std::max(partition->followers().began_at(), partition->log().epochs().start_of(epoch).value_or(offset(0)));

  // The listing of an empty mount point proves nothing.
  MOLDAU_CO_TRY(co_await ensure_store_marker(core));
  MOLDAU_CO_TRY_ASSIGN(auto uploads, co_await list_uploads_from(core, folder, remote->next_number));
  MOLDAU_CO_TRY(co_await check_store_marker(core));
  std::erase_if(uploads, [&](const auto& entry) {
    const unlisted_upload& one = entry.second;
    if (one.is_kept || !one.base || !one.end || *one.end <= remote->start) return true;
    return std::max(*one.base, remote->start) >= local_start && *one.end <= inherited_end;
  });
  if (uploads.empty()) co_return result<void>();

  // A deposed leader would take its successor's uploads for forgotten ones. The controller checks the epoch first.
  const auto confirmed = co_await core.commit({.id = id, .current_epoch = epoch});
  if (!confirmed && confirmed.error().code != errc::invalid_config) co_return confirmed;
  const auto content = shared_bytes::copy_of(
      as_bytes(std::string_view("The metadata doesn't list this segment. It may be the only copy of its records.\n")));
  for (const auto& [segment, upload] : uploads) {
    MOLDAU_CO_TRY(co_await core.send(
        {.what = object_store::operation::put, .key = segment + std::string(keep_marker_name), .body = content}));
  }
  co_return result<void>();
}

}  // namespace moldau::tiering
