#include "server/tiering/stored_segment.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/bytes/crc32c.hpp"
#include "core/wire/record_batch.hpp"
#include "server/storage/file_names.hpp"
#include "server/tiering/object_keys.hpp"

namespace moldau::tiering {
namespace {

result<void> append_epochs(bytes_view batches, std::vector<metadata::remote_epoch>& to) {
  wire::batch_iterator walk(batches);
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next());
    if (!batch) return {};
    if (batch->leader_epoch() > (to.empty() ? no_leader_epoch : to.back().epoch)) {
      to.push_back({batch->leader_epoch(), batch->base_offset()});
    }
  }
}

}  // namespace

rt::task<result<stored_segment>> read_stored_segment(core_context& core, topic_id_partition id, leader_epoch epoch,
                                                     metadata::remote_segment named) {
  if (core.find_led(id, epoch) == nullptr) co_return fail(errc::not_leader_or_follower);
  const std::string folder = segment_folder(core.folder_of(*core.find_led(id, epoch)), named);
  const std::string manifest_key = folder + std::string(manifest_name);
  MOLDAU_CO_TRY_ASSIGN(const auto encoded, co_await core.send({.key = manifest_key}));
  const auto described = manifest::parse(encoded.body, named.base);
  if (!described || (!described->chunks.empty() && described->chunks.back().end > named.end)) {
    co_return fail(errc::corrupt_message, fmt::format("the object {} is damaged", manifest_key));
  }
  MOLDAU_CO_TRY(co_await core.download({.key = folder + storage::segment_file_name(named.end, storage::names::snapshot),
                                        .size_bytes = described->producers_bytes},
                                       described->producers_crc));

  stored_segment out{.segment = named};
  metadata::remote_segment& segment = out.segment;
  const std::string batches_key = folder + storage::segment_file_name(named.base, storage::names::log);
  for (const chunk& one : described->chunks) {
    MOLDAU_CO_TRY(co_await core.pace_download(id, one.size_bytes));
    if (core.find_led(id, epoch) == nullptr) co_return fail(errc::not_leader_or_follower);
    MOLDAU_CO_TRY_ASSIGN(
        const shared_bytes batches,
        co_await core.download({.key = batches_key, .position = one.position, .size_bytes = one.size_bytes}, one.crc));
    MOLDAU_CO_TRY(append_epochs(batches, out.epochs));
    segment.max_timestamp_ms = std::max(segment.max_timestamp_ms, one.max_timestamp_ms);
  }
  segment.size_bytes = described->size_bytes();
  segment.newest_ms = segment.max_timestamp_ms >= 0 ? segment.max_timestamp_ms : core.world().wall_ms();
  for (const storage::aborted_entry& one : described->aborted) {
    segment.aborted_from = std::min(segment.aborted_from, one.first_offset);
  }
  segment.manifest_bytes = static_cast<std::uint32_t>(encoded.body.size());
  segment.manifest_crc = bytes::crc32c(encoded.body);
  co_return out;
}

}  // namespace moldau::tiering
