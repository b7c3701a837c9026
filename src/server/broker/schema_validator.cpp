#include "server/broker/schema_validator.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "server/broker/access/request_quota.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/memory_limits.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

/// A deleted schema may be accepted for this long.
constexpr auto accepted_id_lifetime = std::chrono::seconds(5);
constexpr std::size_t accepted_ids_max = 4'096;
constexpr auto schema_lookup_timeout = std::chrono::seconds(5);
/// Long enough for the requests that a producer has already sent behind a failed one.
constexpr auto schema_failure_hold = std::chrono::milliseconds(500);

std::string describe_invalid_schema(const schema_id& used, std::string_view reason) {
  const std::string_view part = used.is_key ? "key" : "value";
  if (used.given == schema_id::form::missing) {
    return fmt::format("The {} has no schema id: write it with a serializer that uses the schema registry.", part);
  }
  const std::string id = used.given == schema_id::form::guid ? used.guid_text() : std::to_string(used.id);
  return fmt::format("The {}'s schema id {} {}.", part, id, reason);
}

/// Every client retries this code, and none of them takes it for a change of the leader.
std::unexpected<wire::produce_error> schemas_unavailable(std::string_view why) {
  return std::unexpected(wire::produce_error{.code = errc::not_enough_replicas,
                                             .message = fmt::format("The schema ids can't be validated now. {}", why)});
}

}  // namespace

schema_validator::schema_validator(rt::world& world, control_plane& owner) : world_(world), node_(owner) {
  const auto count = [&](const char* reason) {
    return owner.registry().make_counter("moldau_schema_validation_failures_total",
                                         "Batches and HTTP requests that schema validation didn't pass",
                                         {{"reason", reason}});
  };
  invalid_ = count("invalid");
  unavailable_ = count("unavailable");
}

rt::task<result<std::vector<std::string>>> schema_validator::look_up(const std::vector<schema_query>& queries) {
  const rt::time_point asked_at = world_.now();
  const auto ask = [&]() -> rt::task<result<std::vector<std::string>>> {
    if (!node_.find_schemas()) co_return fail(errc::timed_out, "This node hasn't loaded the schema registry.");
    co_return co_await node_.find_schemas()(queries, node_.main_world().now() + schema_lookup_timeout);
  };
  auto reasons = co_await world_.call_on(0, ask);
  if (!reasons) {
    unavailable_->add();
    co_return reasons;
  }
  MOLDAU_ASSERT(reasons->size() == queries.size());
  if (accepted_.size() + queries.size() > accepted_ids_max) accepted_.clear();
  for (std::size_t i = 0; i < queries.size(); ++i) {
    if ((*reasons)[i].empty()) accepted_.insert_or_assign(queries[i], asked_at + accepted_id_lifetime);
  }
  co_return reasons;
}

rt::task<result<std::vector<wire::record_error>>> schema_validator::find_invalid(const std::string& topic,
                                                                                 const schema_uses& uses) {
  std::vector<wire::record_error> out;
  const auto refuse = [&](const schema_id& used, std::string_view reason) {
    const std::string message = describe_invalid_schema(used, reason);
    for (const std::int32_t index : uses.by_id().at(used)) out.push_back({.batch_index = index, .message = message});
  };
  std::vector<schema_query> queries;
  const rt::time_point now = world_.now();
  for (const auto& [used, indexes] : uses.by_id()) {
    if (used.given == schema_id::form::missing) {
      refuse(used, {});
      continue;
    }
    schema_query query{
        .topic = topic, .strategy = used.is_key ? *uses.wanted().key : *uses.wanted().value, .schema = used};
    const auto known = accepted_.find(query);
    if (known == accepted_.end() || known->second <= now) queries.push_back(std::move(query));
  }
  if (!queries.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto reasons, co_await look_up(queries));
    for (std::size_t i = 0; i < queries.size(); ++i) {
      if (!reasons[i].empty()) refuse(queries[i].schema, reasons[i]);
    }
  }
  std::ranges::sort(out, {}, [](const wire::record_error& one) { return std::tie(one.batch_index, one.message); });
  const auto repeated = std::ranges::unique(out, {}, &wire::record_error::batch_index);
  out.erase(repeated.begin(), repeated.end());
  if (!out.empty()) invalid_->add();
  co_return out;
}

rt::task<std::expected<void, wire::produce_error>> schema_validator::check_batch(shard& at, request& what,
                                                                                 const std::string& topic,
                                                                                 config::schema_validation wanted,
                                                                                 wire::batch_view batch) {
  // Otherwise a producer's second batch could overtake its first, for which a partition takes any sequence number.
  if (world_.now() < what.peer->schemas_unavailable_until) co_return schemas_unavailable("A lookup has just failed.");
  schema_uses uses(wanted, wire::record_errors_max);
  result<void> read;
  if (batch.compression() == wire::codec::none) {
    const request_stopwatch watch(world_, what);
    read = uses.add_batch(batch, at.codecs(), {});
  } else {
    // A larger batch couldn't have come uncompressed.
    const auto most = static_cast<std::size_t>(at.config().int32("socket.request.max.bytes"));
    read = co_await decompress_within_budget(at, [&](std::size_t bytes_max) {
      const request_stopwatch watch(world_, what);
      wire::codec_context codecs;
      uses = schema_uses(wanted, wire::record_errors_max);
      return uses.add_batch(batch, codecs, {.batch_bytes_max = most, .record_bytes_max = std::min(most, bytes_max)});
    });
  }
  if (!read) {
    invalid_->add();
    // Producers retry CORRUPT_MESSAGE, but the checksum was right.
    const errc code = read.error().code == errc::corrupt_message ? errc::invalid_record : read.error().code;
    co_return std::unexpected(wire::produce_error{.code = code, .message = std::move(read.error().message)});
  }
  auto invalid = co_await find_invalid(topic, uses);
  if (!invalid) {
    what.peer->schemas_unavailable_until = world_.now() + schema_failure_hold;
    co_return schemas_unavailable(invalid.error().message);
  }
  if (invalid->empty()) co_return std::expected<void, wire::produce_error>();
  invalid->resize(std::min(invalid->size(), wire::record_errors_max));
  std::string message = fmt::format("Record {} of the batch failed the schema validation of topic {}. {}",
                                    invalid->front().batch_index, topic, invalid->front().message);
  co_return std::unexpected(wire::produce_error{
      .code = errc::invalid_record, .message = std::move(message), .record_errors = *std::move(invalid)});
}

}  // namespace moldau::broker
