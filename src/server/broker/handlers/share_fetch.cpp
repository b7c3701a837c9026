#include <algorithm>
#include <chrono>
#include <list>
#include <map>
#include <memory>
#include <span>
#include <tuple>

#include "core/wire/protocol/share_fetch_request.hpp"
#include "core/wire/protocol/share_fetch_response.hpp"
#include "server/broker/access/throttle.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/long_poll.hpp"
#include "server/broker/metrics.hpp"
#include "server/broker/response_room.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/share/share_call.hpp"
#include "server/broker/share/share_service.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::share_fetch_request;
using wire::protocol::share_fetch_response;

constexpr std::int8_t record_limit_mode = 1;
constexpr std::ptrdiff_t share_memory_divisor = 4;
constexpr std::ptrdiff_t share_reservation_bytes_min = std::ptrdiff_t{256} * 1024;
/// How long a fetch with records waits for the state of further partitions. The records' locks run meanwhile.
constexpr std::chrono::milliseconds share_load_wait_with_records{250};

struct share_fetched_partition {
  topic_id_partition id;
  unsigned core = 0;
  result<void> outcome = {};
  /// Its error doesn't end the wait.
  bool is_loading = false;
  record_claim claim = {};
  share_partition::delivery delivery = {};
};

class share_fetch_call {
 public:
  share_fetch_call(shard& at, request& what, share_fetch_request& message)
      : shard_(at),
        what_(what),
        message_(message),
        call_(at, what),
        deadline_(what.received + std::chrono::milliseconds(std::max(message.max_wait_ms, 0))),
        is_exact_(message.share_acquire_mode == record_limit_mode ||
                  at.config().boolean("moldau.share.exact.max.records")),
        hooks_(at.world().core_count()) {}

  rt::task<result<response>> run() {
    if (const auto begun = co_await begin(); !begun) {
      // Otherwise the client would ask again at once.
      if (begun.error().code == errc::share_session_limit_reached)
        co_await sleep(std::make_shared<long_poll>(), deadline_);
      share_fetch_response out{.error_code = begun.error().code, .error_message = call_.keep_message(begun.error())};
      co_return encode_response(what_, out);
    }
    // The locks of the next records begin only when the response can leave.
    co_await call_.acknowledge();
    if (!message_.is_renew_ack && message_.share_session_epoch != share_sessions::close_epoch) co_await fetch_records();
    co_return encode();
  }

 private:
  rt::task<result<void>> begin() {
    MOLDAU_CO_TRY(call_.read(message_));
    if (message_.is_renew_ack && (message_.max_bytes != 0 || message_.min_bytes != 0 || message_.max_records != 0 ||
                                  message_.max_wait_ms != 0)) {
      co_return fail(errc::invalid_request, "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0.");
    }
    if (message_.share_acquire_mode < 0 || message_.share_acquire_mode > record_limit_mode) {
      co_return fail(errc::invalid_request, "ShareAcquireMode must be 0 or 1.");
    }
    std::vector<topic_id_partition> forgotten;
    for (const auto& topic : message_.forgotten_topics_data) {
      for (const partition_id partition : topic.partitions) forgotten.push_back({topic.topic_id, partition});
    }
    co_return co_await call_.advance_session(message_.share_session_epoch, true, forgotten);
  }

  rt::task<void> sleep(std::shared_ptr<long_poll> poll, rt::time_point until) {
    message_.topics = decltype(message_.topics)();
    message_.forgotten_topics_data = decltype(message_.forgotten_topics_data)();
    release_request(shard_, what_);
    return long_poll::sleep(std::move(poll), shard_, what_, until);
  }

  /// A client that has left, or has opened another session, would never see the records.
  [[nodiscard]] bool is_abandoned() const {
    return what_.peer->gone || shard_.stopping() || *call_.session().has_ended;
  }

  /// The first batch may exceed the limit.
  [[nodiscard]] bool has_room() const { return size_bytes_ == 0 || size_bytes_ < max_bytes_; }

  /// Lists the session's partitions, from the one whose turn it is. They are in the order of their cores, so a fetch
  /// can keep to that order and still visit only one core twice.
  void resolve() {
    items_.clear();
    stretches_.clear();
    for (const topic_id_partition& id : *call_.session().partitions) {
      items_.emplace_back(id, shard_.core_of(id), call_.check_readable(id));
    }
    if (items_.empty()) return;
    std::ranges::sort(items_, {}, [](const share_fetched_partition& one) { return std::tie(one.core, one.id); });
    turn_ = call_.session().turn->load() % items_.size();
    std::ranges::rotate(items_, items_.begin() + static_cast<std::ptrdiff_t>(turn_));
    for (auto first = items_.begin(); first != items_.end();) {
      const auto end = std::find_if(first, items_.end(), [&](const auto& one) { return one.core != first->core; });
      stretches_.emplace_back(first, end);
      first = end;
    }
  }

  /// The next fetch begins behind the first partition that has delivered. So a partition with records waits for at most
  /// one fetch from each other one.
  void pass_turn() {
    const auto first = std::ranges::find_if(items_, [](const auto& one) { return !one.claim.acquired.empty(); });
    if (first == items_.end()) return;
    *call_.session().turn = turn_ + static_cast<std::size_t>(first - items_.begin()) + 1;
  }

  rt::task<void> fetch_records() {
    // Clients repeat a denied fetch at once, so a denial doesn't end the wait.
    const auto has_failed = [](const share_fetched_partition& one) {
      return !one.outcome && !one.is_loading && one.outcome.error().code != errc::topic_authorization_failed;
    };
    while (!is_abandoned()) {
      resolve();
      const auto poll = std::make_shared<long_poll>();
      const rt::duration overdraft = charge_quota_without_pause(shard_, what_, quota_kind::fetch, 0);
      if (overdraft > rt::duration::zero()) {
        // A pause would hold back the member's acknowledgements while its locks run out.
        may_pause_ = !co_await holds_locks();
        if (may_pause_ || shard_.world().now() >= deadline_) break;
        co_await sleep(poll, std::min(deadline_, shard_.world().now() + overdraft));
        continue;
      }
      max_bytes_ = std::min<std::uint64_t>(fetch_allowance(shard_, what_),
                                           std::clamp(message_.max_bytes, 0, shard_.fetch_bytes_max()));
      records_left_ = max_bytes_ == 0 ? 0 : message_.max_records;
      const bool is_last = shard_.world().now() >= deadline_ || records_left_ <= 0 || items_.empty();
      const auto min_bytes =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(std::max(message_.min_bytes, 0), max_bytes_));
      ready_bytes_ = 0;
      const bool must_count = min_bytes > 1 && !is_last;
      if (must_count) co_await visit_all(poll, min_bytes);
      if ((!must_count || ready_bytes_ >= min_bytes) && records_left_ > 0) {
        co_await reserve_memory();
        if (!is_abandoned()) co_await visit_all(is_last ? nullptr : poll, 0);
        // With records, the connection takes the reservation over.
        if (size_bytes_ == 0) shard_.answers().give_back(std::exchange(what_.answer_memory, {}));
      }
      if (is_last || size_bytes_ > 0 || std::ranges::any_of(items_, has_failed)) break;
      co_await sleep(poll, deadline_);
    }
    pass_turn();
    for (unsigned core = 0; core < hooks_.size(); ++core) {
      if (hooks_[core].empty()) continue;
      co_await shard_.world().call_on(core, [&]() -> rt::task<void> {
        hooks_[core].clear();
        co_return;
      });
    }
  }

  /// The records are copied into memory, so the response is limited to a part of what the core has left for responses.
  rt::task<void> reserve_memory() {
    const std::ptrdiff_t part = shard_.answers().left_bytes() / share_memory_divisor;
    max_bytes_ = std::min(max_bytes_, static_cast<std::uint64_t>(std::max(part, share_reservation_bytes_min)));
    return wait_for_memory(shard_, what_, max_bytes_);
  }

  rt::task<bool> holds_locks() {
    bool has_any = false;
    for (std::size_t i = 0; i < stretches_.size() && !has_any; ++i) {
      const unsigned core = stretches_[i].front().core;
      co_await shard_.world().call_on(core, [&]() -> rt::task<void> {
        has_any = std::ranges::any_of(stretches_[i], [&](const share_fetched_partition& one) {
          const auto found = shard_.on_core(core).shares().find_partition(call_.group(), one.id, false);
          return found && (*found)->has_locks_of(call_.session().holder);
        });
        co_return;
      });
    }
    co_return has_any;
  }

  rt::task<void> visit_all(std::shared_ptr<long_poll> poll, std::uint32_t counted_bytes) {
    for (std::size_t i = 0; i < stretches_.size() && records_left_ > 0; ++i) {
      const unsigned core = stretches_[i].front().core;
      const bool is_second_visit = i > 0 && core == stretches_.front().front().core;
      co_await shard_.world().call_on(core, [&] {
        if (!is_second_visit) hooks_[core].clear();
        return visit(stretches_[i], poll, counted_bytes);
      });
    }
  }

  /// Runs on the partition's core. Null if the item has an error.
  std::shared_ptr<share_partition> attach(share_fetched_partition& one) {
    if (!one.outcome && !one.is_loading) return nullptr;
    auto found = shard_.on_core(one.core).shares().find_partition(call_.group(), one.id, true);
    if (!found) {
      one.outcome = std::unexpected(found.error());
      one.is_loading = false;
      return nullptr;
    }
    (*found)->attach(call_.session().holder, call_.member(), what_.received);
    return *std::move(found);
  }

  /// Runs on the partitions' core. It acquires records there, or only counts their bytes up to `counted_bytes`. Without
  /// records, it has `poll` woken by the next change.
  rt::task<void> visit(std::span<share_fetched_partition> items, std::shared_ptr<long_poll> poll,
                       std::uint32_t counted_bytes) {
    const unsigned core = items.front().core;
    share_service& service = shard_.on_core(core).shares();
    const auto wake = [&home = shard_.world(), poll] { home.post([poll] { poll->wake(); }); };
    bool has_waited = false;
    for (std::size_t i = 0; i < items.size() && records_left_ > 0; ++i) {
      share_fetched_partition& one = items[i];
      std::shared_ptr<share_partition> partition = attach(one);
      if (partition != nullptr && counted_bytes == 0 && has_room() && partition->is_delivery_pending()) {
        // The later partitions load meanwhile.
        for (std::size_t later = i + 1; !has_waited && later < items.size(); ++later) attach(items[later]);
        has_waited = true;
        co_await partition->await_load(load_deadline_);
        if (*call_.session().has_ended) break;
        partition = attach(one);
      }
      if (partition == nullptr) continue;
      const auto before = partition->progress();
      if (counted_bytes > 0) {
        ready_bytes_ += partition->deliverable_bytes(counted_bytes);
      } else {
        co_await acquire(service, *partition, one);
      }
      if (poll == nullptr || size_bytes_ > 0) continue;
      if (partition->progress() != before) wake();
      rt::callback& on_release = hooks_[core].emplace_back(wake);
      partition->watch(on_release, hooks_[core].emplace_back(wake));
    }
    if (size_bytes_ > 0) hooks_[core].clear();
  }

  rt::task<void> acquire(share_service& service, share_partition& partition, share_fetched_partition& one) {
    one.claim = {.holder = call_.session().holder,
                 .records_left = records_left_,
                 .is_exact = is_exact_,
                 .follows_others = size_bytes_ > 0,
                 .range_size = message_.batch_size > 0 ? message_.batch_size : INT32_MAX};
    one.delivery = {.max_bytes = max_bytes_ - std::min(max_bytes_, size_bytes_),
                    .may_exceed = size_bytes_ == 0,
                    .requested = what_.received};
    one.outcome = co_await partition.fetch(one.claim, one.delivery);
    one.is_loading = partition.load_error().has_value();
    if (one.is_loading) one.outcome = std::unexpected(*partition.load_error());
    if (one.claim.acquired.empty()) co_return;
    if (size_bytes_ == 0) load_deadline_ = service.home().world().now() + share_load_wait_with_records;
    records_left_ = one.claim.records_left;
    size_bytes_ += one.delivery.size_bytes;
    for (const acquired_range& range : one.claim.acquired) {
      service.metrics().delivered->add(static_cast<std::uint64_t>(range.last - range.first + 1));
    }
  }

  result<response> encode() {
    struct entry {
      const share_call::named_partition* acknowledged = nullptr;
      share_fetched_partition* fetched = nullptr;
    };
    std::map<topic_id_partition, entry> entries;
    for (const share_call::named_partition& one : call_.named()) {
      // A partition that is named twice reports its first error.
      const auto* earlier = one.has_acknowledgements ? entries[one.id].acknowledged : nullptr;
      if (one.has_acknowledgements && (earlier == nullptr || earlier->outcome)) entries[one.id].acknowledged = &one;
    }
    const bool is_full = message_.share_session_epoch == share_sessions::open_epoch;
    for (share_fetched_partition& one : items_) {
      if (is_full || !one.outcome || !one.claim.acquired.empty()) entries[one.id].fetched = &one;
    }
    if (size_bytes_ > 0) charge_quota_without_pause(shard_, what_, quota_kind::fetch, size_bytes_);
    share_fetch_response out{.throttle_time_ms = may_pause_ ? charge_quota(shard_, what_, quota_kind::fetch, 0) : 0,
                             .acquisition_lock_timeout_ms = call_.lock_duration_ms()};
    std::vector<std::vector<rt::chunk>> externals;
    for (const auto& [id, one] : entries) {
      const error* fetch_error =
          one.fetched != nullptr && !one.fetched->outcome ? &one.fetched->outcome.error() : nullptr;
      const error* acknowledge_error =
          one.acknowledged != nullptr && !one.acknowledged->outcome ? &one.acknowledged->outcome.error() : nullptr;
      const auto has_moved = [](const error* why) {
        return why != nullptr && why->code == errc::not_leader_or_follower;
      };
      auto& part = call_.add_to(out, id, has_moved(fetch_error) || has_moved(acknowledge_error));
      part.records = bytes_view{};
      if (acknowledge_error != nullptr) {
        part.acknowledge_error_code = detail::on_the_wire(acknowledge_error->code);
        part.acknowledge_error_message = call_.keep_message(*acknowledge_error);
      }
      if (fetch_error != nullptr) {
        part.error_code = fetch_error->code;
        part.error_message = call_.keep_message(*fetch_error);
      } else if (one.fetched != nullptr && !one.fetched->claim.acquired.empty()) {
        for (const acquired_range& range : one.fetched->claim.acquired) {
          part.acquired_records.push_back({range.first, range.last, range.delivery_count});
        }
        const share_partition::delivery& delivery = one.fetched->delivery;
        shard_.metrics().fetched(id.topic, delivery.size_bytes);
        part.records = wire::records_field::external(delivery.size_bytes, externals.size());
        externals.emplace_back(delivery.batches.begin(), delivery.batches.end());
      }
    }
    return encode_response(what_, out, externals);
  }

  shard& shard_;
  request& what_;
  share_fetch_request& message_;
  share_call call_;
  rt::time_point deadline_;
  /// The rest of a large batch would wait behind one worker's jobs, while other workers idle and its locks run out.
  bool is_exact_;
  /// Ends the waits for partitions' state, once the response has records.
  rt::time_point load_deadline_ = rt::time_point::max();
  std::vector<share_fetched_partition> items_;
  /// The index of the first item before the rotation.
  std::size_t turn_ = 0;
  /// Neighbouring items on one core.
  std::vector<std::span<share_fetched_partition>> stretches_;
  /// By core, and made and destroyed on that core.
  std::vector<std::list<rt::callback>> hooks_;
  std::int64_t records_left_ = 0;
  std::uint64_t max_bytes_ = 0;
  std::uint64_t size_bytes_ = 0;
  std::uint64_t ready_bytes_ = 0;
  /// The member is above its quota, and has no locks.
  bool may_pause_ = false;
};

}  // namespace

rt::task<answer> share_fetch(shard& at, request& what) {
  auto message = decode_request<share_fetch_request>(at, what);
  if (!message) co_return answer::close_connection();
  share_fetch_call call(at, what, *message);
  co_return answer_with(at, what, co_await call.run());
}

}  // namespace moldau::broker
