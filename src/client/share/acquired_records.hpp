#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "client/consumer/fetched.hpp"
#include "client/share/acknowledgement_queue.hpp"
#include "core/wire/protocol/share_fetch_response.hpp"
#include "moldau/client/share_consumer.hpp"

namespace moldau::client {

/// One partition's part of a ShareFetch response. Its records share it.
struct share_acquisition {
  std::shared_ptr<const topic_partition> name;
  topic_id_partition key;
  /// The broker that holds the locks, and the number of the session there.
  broker_id broker;
  std::uint64_t session = 0;
  /// When the locks began, or were renewed for records that no poll has returned. Only the client's thread uses it.
  mutable rt::time_point locked_at{};
  rt::duration lock_duration{};
  std::vector<body_ptr> bodies = {};
};

struct acquired_records {
  std::vector<share_record> records;
  /// Acquired offsets without a data record.
  std::vector<acknowledged_range> gaps;
  /// Acquired offsets whose batch is corrupt or missing; they must not be mistaken for gaps.
  std::vector<acknowledged_range> unreadable;
  std::optional<error> corruption;
};

/// Decodes ShareFetch responses, which hold whole batches, and picks out the acquired records. Sans-I/O.
class acquired_record_decoder {
 public:
  explicit acquired_record_decoder(bool check_crcs) : check_crcs_(check_crcs) {}

  [[nodiscard]] acquired_records decode(const std::shared_ptr<share_acquisition>& into, const shared_bytes& batches,
                                        std::vector<wire::protocol::share_fetch_response::acquired_records> ranges);

 private:
  bool check_crcs_;
  std::shared_ptr<body_pool> bodies_ = std::make_shared<body_pool>();
  decode_context context_;
};

}  // namespace moldau::client
