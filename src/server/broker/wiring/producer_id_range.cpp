#include "server/broker/wiring/producer_id_range.hpp"

#include "core/config/mirror_marker.hpp"
#include "core/config/topic_origin.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/wiring/producer_ids.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t producer_id_range_size = std::int64_t{1} << 32U;
/// The ids stay below 2^53, so JavaScript's numbers hold them.
constexpr std::uint64_t producer_id_ranges = 1U << 20U;
constexpr int producer_ids_per_block = 1000;

bool has_copied_topics(const metadata::image& image) {
  bool out = false;
  image.configs.for_each([&](const metadata::config_resource&, const auto& settings) {
    out = out || settings->contains(config::origin_property) || settings->contains(config::mirror_property);
  });
  return out;
}

}  // namespace

producer_id choose_producer_id_floor(const metadata::image& image, std::uint64_t random_bits) {
  const bool has_own_range = image.next_producer_id.value_or(producer_id(0)).value() >= producer_id_range_size;
  if (has_own_range || !has_copied_topics(image)) return producer_id(0);
  return producer_id(static_cast<std::int64_t>(1 + (random_bits % producer_id_ranges)) * producer_id_range_size);
}

rt::task<result<producer_id>> take_producer_id(control_plane& owner) {
  MOLDAU_CO_TRY_ASSIGN(producer_id id, co_await owner.ids().next());
  if (id.value() >= producer_id_range_size || !has_copied_topics(*owner.view().image)) co_return id;
  // An older controller gives another low block, so this skips at most one.
  for (int skipped = 0; skipped < producer_ids_per_block && id.value() < producer_id_range_size; ++skipped) {
    MOLDAU_CO_TRY_ASSIGN(id, co_await owner.ids().next());
  }
  co_return id;
}

}  // namespace moldau::broker
