#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/config/mirror_marker.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/access/mutation_quota.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/replication/role_waits.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::create_partitions_request;
using wire::protocol::create_partitions_response;

/// Only its mirror may widen a mirrored topic: with other partitions than the source, its keys would be misplaced.
result<void> check_mirror_growth(const metadata::image& latest, std::string_view topic, std::string_view client_id) {
  const metadata::config_map& settings = latest.config_of(metadata::config_resource_type::topic, topic);
  const auto text = settings.find(config::mirror_property);
  const std::string_view owner = config::mirror_owner_of(client_id);
  if (text == settings.end() && owner.empty()) return {};
  if (owner.empty()) {
    return fail(
        errc::policy_violation,
        fmt::format("Topic {} is a read-only mirror. Add the partitions at its source, or promote it first.", topic));
  }
  const auto marker = text == settings.end() ? std::nullopt : config::mirror_marker::parse(text->second);
  if (marker && marker->owner == owner) return {};
  return fail(errc::policy_violation, fmt::format("Topic {} was promoted, or belongs to another mirror.", topic));
}

/// Checks the mirrors against the controller's own state, in one step with the change.
class partition_creation final : public controller_request {
 public:
  partition_creation(shard& at, request& what, create_partitions_request& message)
      : what_(what), message_(message), quota_(at, what, strict_quota_since) {
    std::erase_if(message_.topics, [&](const auto& topic) {
      if (authorize(at, what, privileges::alter_topic, topic.name)) return false;
      denied_.insert(topic.name);
      return true;
    });
  }

  result<void> act(metadata_service& metadata, std::int16_t version) override {
    auto done = metadata.tell([&](metadata::controller& controller, std::int64_t now_ms) {
      std::erase_if(message_.topics, [&](const auto& topic) {
        const auto allowed = check_mirror_growth(controller.latest(), topic.name, what_.client_id);
        if (!allowed) refused_.emplace(topic.name, allowed.error());
        return !allowed;
      });
      return act_on(controller, message_, version, now_ms, arena_, quota_.charge());
    });
    if (!done) return std::unexpected(std::move(done).error());
    response_ = *std::move(done);
    return {};
  }

  result<response> encode(const request& to) override {
    response_.throttle_time_ms = quota_.finish();
    for (const std::string_view name : denied_) {
      auto& topic = response_.results.emplace_back();
      topic.name = name;
      deny(topic, what_, privileges::alter_topic);
    }
    for (const auto& [name, why] : refused_)
      response_.results.push_back({.name = name, .error_code = why.code, .error_message = why.message});
    return encode_response(to, response_);
  }

 private:
  static constexpr std::int16_t strict_quota_since = 3;

  request& what_;
  create_partitions_request& message_;
  mutation_quota quota_;
  std::set<std::string_view> denied_;
  std::map<std::string_view, error> refused_;
  wire::arena arena_;
  create_partitions_response response_;
};

}  // namespace

rt::task<answer> create_partitions(shard& at, request& what) {
  auto message = decode_request<create_partitions_request>(at, what);
  if (!message) co_return answer::close_connection();
  auto steps = std::make_unique<partition_creation>(at, what, *message);
  answer done = co_await run_on_controller(at, what, std::move(steps), !answered_at_once<create_partitions_request>);
  // The partitions are usable on this node when the response leaves.
  std::vector<std::string> names;
  for (const auto& topic : message->topics) names.emplace_back(topic.name);
  if (at.owner().has_pending_roles()) co_await await_replicas(at, std::move(names));
  co_return done;
}

}  // namespace moldau::broker
