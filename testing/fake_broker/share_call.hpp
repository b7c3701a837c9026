#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "testing/fake_broker/call.hpp"

/// The steps that the handlers of share groups have in common.
namespace moldau::testing::fake {

/// The group, if it is there, without the members, sessions and locks that have ended by now.
share_group* find_share_group(const call& what, std::string_view id);
/// The same, but creates a missing group. Null if the id is a classic group's.
share_group* make_share_group(const call& what, std::string_view id);
/// Why this broker can't change the group's offsets, if it can't.
[[nodiscard]] errc check_empty_share_group(const call& what, std::string_view id, bool may_create);

/// The partition, if this broker leads it.
[[nodiscard]] result<partition*> led_partition(const call& what, const topic_id_partition& key);
/// Checks a request's session epoch, and advances it. 0 opens a session; after -1 the caller ends it.
[[nodiscard]] errc check_share_session(const call& what, share_group* group, std::string_view member,
                                       std::int32_t epoch);
/// The member's records on this broker become available.
void end_share_session(const call& what, share_group& group, std::string_view member);

struct share_acknowledgement {
  offset at;
  std::int8_t type = 0;
};
/// All of them or none.
[[nodiscard]] errc apply_acknowledgements(const call& what, share_group& group, std::string_view member,
                                          const topic_id_partition& key, const std::vector<share_acknowledgement>& all);

/// The same for a request's batches.
template <typename Batch>
[[nodiscard]] errc apply_acknowledgement_batches(const call& what, share_group& group, std::string_view member,
                                                 const topic_id_partition& key, const std::vector<Batch>& batches) {
  constexpr std::int64_t offsets_max = 1 << 20;
  std::vector<share_acknowledgement> all;
  for (const Batch& batch : batches) {
    const auto& types = batch.acknowledge_types;
    if (batch.first_offset < offset(0) || batch.last_offset < batch.first_offset) return errc::invalid_request;
    const std::int64_t last = batch.last_offset - batch.first_offset;
    if (last >= offsets_max || (types.size() != 1 && std::ssize(types) != last + 1)) return errc::invalid_request;
    if (!all.empty() && all.back().at >= batch.first_offset) return errc::invalid_request;
    for (std::int64_t i = 0; i <= last; ++i) {
      all.push_back({batch.first_offset + i, types[types.size() == 1 ? 0 : static_cast<std::size_t>(i)]});
    }
  }
  return apply_acknowledgements(what, group, member, key, all);
}

}  // namespace moldau::testing::fake
