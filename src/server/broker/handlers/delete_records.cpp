#include <algorithm>
#include <chrono>

#include "core/wire/protocol/delete_records_request.hpp"
#include "core/wire/protocol/delete_records_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/partition_calls.hpp"
#include "server/broker/remote_storage.hpp"
#include "server/broker/serve.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::delete_records_request;
using wire::protocol::delete_records_response;

/// Stands for "up to the high watermark".
constexpr offset high_watermark_wanted{-1};

struct trimmed_partition {
  offset before;
  delete_records_response::delete_records_partition_result* answer = nullptr;
  /// A mirror follows its source's start, whatever the cleanup policy is.
  bool is_mirrored = false;
};

rt::task<void> delete_before(shard& at, replica::partition* partition, trimmed_partition& what,
                             rt::time_point deadline) {
  if (partition == nullptr || !partition->leads()) {
    what.answer->error_code = errc::not_leader_or_follower;
    co_return;
  }
  storage::log& log = partition->log();
  // An empty cleanup.policy keeps what is there, but its records may be deleted by hand.
  if (log.options().cleanup_compact && !log.options().cleanup_delete && !what.is_mirrored) {
    what.answer->error_code = errc::policy_violation;
    co_return;
  }
  if (what.before == high_watermark_wanted) what.before = partition->high_watermark();
  if (what.before < offset(0) || what.before > partition->high_watermark()) {
    // A new leader's high watermark may still be below records that the previous leader has acknowledged.
    const bool may_be_committed = what.before >= offset(0) && what.before <= log.log_end() && !partition->knows_end();
    what.answer->error_code = may_be_committed ? errc::leader_not_available : errc::offset_out_of_range;
    co_return;
  }
  if (log.options().is_tiered && what.before > partition->log_start()) {
    remote_storage& remote = at.on_core(at.core_of(partition->id())).remote();
    if (const auto done = co_await remote.delete_before(*partition, what.before, deadline); !done) {
      what.answer->error_code = done.error().code;
      co_return;
    }
  }
  if (const auto done = co_await log.delete_records(what.before); !done) what.answer->error_code = done.error().code;
}

/// Until its checkpoint is written, a crash would bring back the records before a log start inside a segment.
rt::task<void> save_log_starts(shard& at, delete_records_response& out) {
  const auto is_trimmed = [](const auto& partition) { return partition.error_code == errc::none; };
  std::vector<topic_id_partition> trimmed;
  for (const auto& topic : out.topics) {
    const metadata::topic* known = at.view().image->find_topic(topic.name);
    for (const auto& partition : topic.partitions) {
      if (known != nullptr && is_trimmed(partition)) trimmed.push_back({known->id, partition.partition_index});
    }
  }
  if (trimmed.empty()) co_return;
  const auto saved = co_await at.world().call_on(0, [&] { return at.control().logs().checkpoint_logs(trimmed); });
  if (saved) co_return;
  for (auto& topic : out.topics) {
    for (auto& partition : topic.partitions) {
      if (is_trimmed(partition)) partition.error_code = errc::kafka_storage_error;
    }
  }
}

/// A follower that still has the records would show them to clients as soon as it leads.
rt::task<void> await_replicas(replica::partition* partition, trimmed_partition& what, rt::time_point deadline) {
  if (what.answer->error_code != errc::none) co_return;
  result<offset> low = fail(errc::not_leader_or_follower);
  if (partition != nullptr) low = co_await partition->await_low_watermark(what.before, deadline);
  if (low) {
    what.answer->low_watermark = *low;
  } else {
    what.answer->error_code = low.error().code;
  }
}

rt::task<delete_records_response> answer_delete_records(shard& at, request& what,
                                                        const delete_records_request& message) {
  delete_records_response out;
  out.topics.reserve(message.topics.size());
  partition_calls<trimmed_partition> calls(at);
  for (const auto& topic : message.topics) {
    auto& to = out.topics.emplace_back();
    to.name = topic.name;
    to.partitions.reserve(topic.partitions.size());
    const topic_view* known = at.find_topic(topic.name);
    const bool is_allowed = authorize(at, what, privileges::delete_topic, topic.name);
    for (const auto& wanted : topic.partitions) {
      auto& answer = to.partitions.emplace_back();
      answer.partition_index = wanted.partition_index;
      answer.low_watermark = no_offset;
      if (!is_allowed) {
        answer.error_code = errc::topic_authorization_failed;
      } else if (known != nullptr && known->internal && what.client_id != shard::admin_client_id) {
        answer.error_code = errc::invalid_topic_exception;
      } else if (known != nullptr && !known->check_writer(what.client_id)) {
        answer.error_code = errc::policy_violation;
      } else if (!calls.add(known, wanted.partition_index,
                            {wanted.offset, &answer, known != nullptr && known->mirror})) {
        answer.error_code = errc::unknown_topic_or_partition;
      }
    }
  }
  const rt::time_point deadline = at.world().now() + std::chrono::milliseconds(std::max(message.timeout_ms, 0));
  co_await calls.run([&](replica::partition* partition, trimmed_partition& one) {
    return delete_before(at, partition, one, deadline);
  });
  co_await save_log_starts(at, out);
  co_await calls.run(
      [&](replica::partition* partition, trimmed_partition& one) { return await_replicas(partition, one, deadline); });
  co_return out;
}

}  // namespace

rt::task<answer> delete_records(shard& at, request& what) {
  return serve<delete_records_request>(at, what, answer_delete_records);
}

}  // namespace moldau::broker
