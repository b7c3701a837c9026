#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "admin/copy/log/batches.hpp"
#include "client/cluster/leader_calls.hpp"
#include "core/wire/protocol/fetch_response.hpp"

/// Fetches and appends of whole batches, unchanged.
namespace moldau::copy {

struct batch_query {
  offset from{0};
  /// The first batch comes in any case.
  std::int32_t max_bytes = 1;
  /// A tiered partition returns nothing before its download has ended.
  std::int32_t max_wait_ms = 500;
  client::isolation level = client::isolation::read_committed;
  /// Whether `from` may be the log's end. Otherwise a response without batches is an error that may be retried.
  bool may_be_at_end = false;
};

/// One partition of a fetch response, whose bytes are `body`.
[[nodiscard]] fetched_batches batches_of(const shared_bytes& body,
                                         const wire::protocol::fetch_response::partition_data& data);
[[nodiscard]] rt::task<result<fetched_batches>> send_fetch(peer::connection& to, topic_partition of, batch_query query);
/// Follows the leader, and retries within `api_timeout_ms`. Errors: `offset_out_of_range`.
[[nodiscard]] rt::task<result<fetched_batches>> fetch_batches(std::shared_ptr<client::cluster> from, topic_partition of,
                                                              batch_query query);

/// The start of an append (wire/restored_batches.hpp). The batches go behind it.
[[nodiscard]] std::vector<std::byte> begin_append(offset expected_end);
/// `tag` is that of a restore or of a mirror. Returns once the appends are committed. Errors: `offset_out_of_range` if
/// a log doesn't end where it was expected to.
[[nodiscard]] rt::task<client::outcomes<topic_partition, void>> send_appends(
    std::shared_ptr<client::cluster> to, std::map<topic_partition, bytes_view> appends, std::uint32_t tag,
    std::int64_t timeout_ms, client::persistence how);

}  // namespace moldau::copy
