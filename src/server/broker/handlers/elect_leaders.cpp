#include <algorithm>
#include <chrono>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::elect_leaders_request;
using wire::protocol::elect_leaders_response;

/// Longer than a leader waits for its successor, and shorter than a broker waits for the controller.
constexpr std::int32_t election_wait_ms_max = 25'000;
constexpr std::int32_t election_wait_ms_min = 1'000;

/// Responds when the leaders have handed over, or refused to (metadata/handover.hpp), but before the client gives up.
class election_steps final : public controller_request {
 public:
  election_steps(const elect_leaders_request& message, rt::time_point received)
      : message_(message),
        deadline_(received + std::chrono::milliseconds(
                                 std::clamp(message.timeout_ms / 5 * 4, election_wait_ms_min, election_wait_ms_max))) {}

  result<void> act(metadata_service& metadata, std::int16_t /*version*/) override {
    const metadata::image* latest = nullptr;
    MOLDAU_TRY_ASSIGN(response_, metadata.tell([&](metadata::controller& controller, std::int64_t now_ms) {
      latest = &controller.latest();
      return controller.elect_leaders(message_, now_ms, arena_);
    }));
    for (auto& topic : response_.replica_election_results) {
      for (auto& one : topic.partition_result) {
        if (one.error_code == errc::none && latest->find_partition(topic.topic, one.partition_id)->is_handing_over) {
          waiting_.emplace_back(topic.topic, &one);
        }
      }
    }
    return {};
  }

  bool settle(const metadata::image& applied, rt::time_point now) override {
    std::erase_if(waiting_, [&](const auto& entry) {
      const auto& [topic, outcome] = entry;
      const metadata::partition* partition = applied.find_partition(topic, outcome->partition_id);
      if (partition == nullptr) {
        outcome->error_code = errc::unknown_topic_or_partition;
      } else if (partition->is_handing_over) {
        if (now < deadline_) return false;
        outcome->error_code = errc::preferred_leader_not_available;
        outcome->error_message = "The preferred replica lacks acknowledged records. It leads if it catches up soon.";
      } else if (partition->leader != partition->replicas.front()) {
        outcome->error_code = errc::preferred_leader_not_available;
        outcome->error_message = "The preferred replica lacks acknowledged records. Try again when it has caught up.";
      }
      return true;
    });
    return waiting_.empty();
  }

  result<response> encode(const request& to) override { return encode_response(to, response_); }

 private:
  using partition_outcome = wire::protocol::elect_leaders_response_types::partition_result;

  const elect_leaders_request& message_;
  rt::time_point deadline_;
  wire::arena arena_;
  elect_leaders_response response_;
  /// Points into `response_`.
  std::vector<std::pair<std::string_view, partition_outcome*>> waiting_;
};

}  // namespace

rt::task<answer> elect_leaders(shard& at, request& what) {
  MOLDAU_ASSERT(what.api->access.for_whole_request().has_value());
  const auto message = decode_request<elect_leaders_request>(at, what);
  if (!message) co_return answer::close_connection();
  co_return co_await run_on_controller(at, what, std::make_unique<election_steps>(*message, at.world().now()), true);
}

}  // namespace moldau::broker
