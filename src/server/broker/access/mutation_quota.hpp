#pragma once

#include <cstdint>
#include <optional>

#include "server/broker/access/client_quotas.hpp"
#include "server/broker/request.hpp"
#include "server/metadata/quotas.hpp"

namespace moldau::broker {

class shard;

/// `controller_mutation_rate` (KIP-599) for one request on the controller.
///
/// A request of version `strict_since` or later is strict: while the quota is overdrawn, its topics get
/// THROTTLING_QUOTA_EXCEEDED. Older clients don't know that error, so their topics pass, and they pause afterwards.
class mutation_quota {
 public:
  mutation_quota(shard& at, request& what, std::int16_t strict_since);

  /// For the controller, on core 0. It refers to this object.
  [[nodiscard]] metadata::mutation_charge charge();
  /// On the request's core, after the controller has run. Pauses the client, and returns `throttle_time_ms`.
  [[nodiscard]] std::int32_t finish();

 private:
  shard& shard_;
  request& what_;
  std::optional<client_quota> quota_;
  bool is_strict_;
  rt::duration pause_{};
};

}  // namespace moldau::broker
