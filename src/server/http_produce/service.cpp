#include "server/http_produce/service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "core/base/topic_name.hpp"
#include "core/bytes/murmur2.hpp"
#include "core/bytes/varint.hpp"
#include "core/http/response_metrics.hpp"
#include "core/security/audit/http_events.hpp"
#include "core/values/json.hpp"
#include "core/wire/record_batch.hpp"
#include "server/broker/access/client_quotas.hpp"
#include "server/broker/access/quota_meter.hpp"
#include "server/broker/access/request_quota.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/reports/user_meters.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/http_produce/bodies.hpp"
#include "server/http_produce/cluster_users.hpp"
#include "server/http_produce/dead_letters.hpp"
#include "server/http_produce/responses.hpp"
#include "server/http_produce/schemas.hpp"
#include "server/http_produce/topic_checks.hpp"

namespace moldau::http_produce {
namespace {

using metadata::acl_operation;
using metadata::acl_resource;

std::optional<http::response> check_sender(const http::request& head) {
  // This port has no pages, so any page is another site's. Browsers name it in every POST.
  if (head.header("Origin") || head.header("Sec-Fetch-Site").value_or("none") != "none") {
    return error_response(403, "Requests from web pages are refused.");
  }
  if (!has_known_encoding(head)) return error_response(415, "The only supported Content-Encoding is gzip.");
  return std::nullopt;
}

security::audit::http_events producer_audit_events(broker::control_plane& node) {
  return {.to = node.audit_log(), .home = &node.main_world(), .listener = listener_name};
}

http::server::options produce_server_options(broker::control_plane& node, const service::options& chosen,
                                             base::metrics& metrics) {
  http::server::options out{
      .max_body_bytes = chosen.request_bytes_max,
      .max_connections = 4096,
      .error_response = [](int status, std::string_view sentence) { return error_response(status, sentence); },
      .secure = chosen.secure,
      .check_access = check_sender,
      .check_login =
          chosen.guard_login(unless_blocked(node, cluster_login(node, chosen.users, chosen.admits_anonymous))),
      .decode_body = &decompress_body,
      .on_response = http::count_responses(metrics, "moldau_rest"),
      .observer = producer_audit_events(node).observer()};
  // Only a record with a schema is parsed into values.
  out.max_json_values = 1'000'000;
  out.json_value_bytes = 16;
  return out;
}

/// The size of a batch with only this record.
std::uint64_t batch_bytes(const record& of) {
  const auto with_length = [](std::uint64_t size) { return bytes::varint_size(2 * size) + size; };
  const auto field = [&](const std::optional<std::string>& data) { return with_length(data ? data->size() : 0); };
  constexpr std::uint64_t attributes_and_deltas = 3;
  std::uint64_t body =
      attributes_and_deltas + field(of.key.data) + field(of.value.data) + bytes::varint_size(2 * of.headers.size());
  for (const auto& [name, value] : of.headers) body += with_length(name.size()) + field(value);
  return wire::batch_layout::header_size + with_length(body);
}

/// Adds to a count for its lifetime.
class record_reservation {
 public:
  record_reservation(std::size_t& total, std::size_t count) : total_(total), count_(count) { total_ += count_; }
  ~record_reservation() { total_ -= count_; }
  record_reservation(const record_reservation&) = delete;
  record_reservation& operator=(const record_reservation&) = delete;

 private:
  std::size_t& total_;
  const std::size_t count_;
};

}  // namespace

service::service(broker::control_plane& of, options chosen)
    : node_(of),
      options_(std::move(chosen)),
      large_schemas_(of.main_world()),
      large_bodies_(of.main_world()),
      metrics_(of.registry()),
      dropped_(metrics_),
      server_(of.main_world(), produce_server_options(of, options_, metrics_)) {
  const auto timed = [this](timed_handler handler) {
    return [this, handler](const http::request& request) { return run_within_quota(request, handler); };
  };
  const auto add = [&](const std::string& pattern, request_parser parse, http::body_rules body = {}) {
    server_.route(http::method::post, pattern, timed([this, parse](const http::request& request, request_time& time) {
                    return produce(request, parse, time);
                  }),
                  std::move(body));
  };
  add("/topics/{topic}", &parse_topic_request);
  add("/topics/{topic}/partitions/{partition}", &parse_topic_request);
  add("/topics/{topic}/raw", &parse_raw_request, {.is_json = false});
  add("/topics/{topic}/lines", &parse_lines_request, {.is_json = false});
  server_.route(http::method::get, "/topics",
                timed([this](const http::request& request, request_time& time) { return list_topics(request, time); }));
  for (const std::string root : {"/v3/clusters", "/kafka/v3/clusters"}) {
    add(root + "/{cluster}/topics/{topic}/records", &parse_v3_request, v3_stream_rules());
    add(root + "/{cluster}/topics/{topic}/records:batch", &parse_v3_batch_request);
    server_.route(http::method::get, root,
                  timed([this](const http::request&, request_time&) { return list_clusters(); }));
  }
}

rt::task<void> service::stop() {
  rt::gate closing;
  closing.spawn(server_.stop());
  co_await options_.writer->stop();
  co_await closing.drained();
}

std::optional<refusal> service::check_topic(const std::string& topic, const user_rights& rights) {
  if (const auto mistake = base::topic_name_mistake(topic)) return refusal{error_code::bad_request, *mistake};
  if (!rights.allows(acl_operation::write, acl_resource::topic, topic)) {
    const std::string denial = rights.denial(acl_operation::write, acl_resource::topic, topic);
    node_.log().named("authorizer").warn("denied a produce over HTTP: {}", denial);
    return refusal{error_code::forbidden, denial};
  }
  if (broker::is_internal_topic(topic) || topic == node_.view().config->string("moldau.schema.registry.topic")) {
    return refusal{error_code::forbidden, fmt::format("The topic {} is internal.", topic)};
  }
  if (node_.view().image->find_topic(topic) != nullptr) return std::nullopt;
  const bool may_create = rights.allows(acl_operation::create, acl_resource::topic, topic) ||
                          rights.allows(acl_operation::create, acl_resource::cluster, metadata::cluster_resource_name);
  if (may_create && node_.view().config->boolean("auto.create.topics.enable")) return std::nullopt;
  return refusal{error_code::no_topic, fmt::format("There is no topic {}.", topic)};
}

void service::place_records(const std::string& topic, std::span<record> records) const {
  const broker::topic_view* known = node_.shard_of(0).find_topic(topic);
  const std::int32_t partitions = known != nullptr ? known->partitions : node_.view().config->int32("num.partitions");
  const std::int32_t bytes_max =
      known != nullptr ? known->config.max_message_bytes : node_.view().config->int32("message.max.bytes");
  for (record& one : records) {
    if (one.failure) continue;
    if (one.partition && (*one.partition < 0 || *one.partition >= partitions)) {
      one.failure = {error_code::no_partition, fmt::format("The topic {} has no partition {}.", topic, *one.partition)};
    } else if (std::cmp_greater(batch_bytes(one), bytes_max)) {
      one.failure = {
          error_code::too_large,
          fmt::format("A record has {} bytes, and the topic's max.message.bytes is {}.", batch_bytes(one), bytes_max)};
    } else if (known != nullptr && known->config.cleanup_compact && !one.key.data) {
      one.failure = {error_code::invalid_payload, fmt::format("The topic {} is compacted, and needs a key.", topic)};
    } else if (known != nullptr && one.key.data && !one.partition) {
      // The producer would notice new partitions minutes later.
      // As Java's producer does.
      one.partition = (bytes::murmur2(as_bytes(*one.key.data)) & INT32_MAX) % partitions;
    }
  }
}

std::optional<broker::client_quota> service::find_quota(broker::quota_kind kind, const user_rights& of) const {
  const auto& table = node_.view().quotas;
  return table == nullptr ? std::nullopt : table->find(kind, of.user(), client_id);
}

void service::count_for_user(const user_rights& of, broker::user_measure measure, std::uint64_t amount) {
  rt::world& here = node_.main_world();
  node_.users()
      .find(broker::user_label(fmt::format("User:{}", of.user())), here.now())
      ->add(here, here.now(), measure, amount);
}

void service::charge_quota(broker::quota_kind kind, const user_rights& of, std::uint64_t amount) {
  if (const auto quota = find_quota(kind, of)) node_.quota_usage().record(*quota, amount, node_.main_world().now());
}

std::optional<http::response> service::check_quota(broker::quota_kind kind, const user_rights& of) {
  const auto quota = find_quota(kind, of);
  if (!quota) return std::nullopt;
  const rt::duration pause = node_.quota_usage().record(*quota, 0, node_.main_world().now());
  if (pause <= rt::duration::zero()) return std::nullopt;
  node_.shard_of(0).quota_meter().note_pause(*quota, pause);
  count_for_user(of, broker::user_measure::throttled_ms,
                 static_cast<std::uint64_t>(std::chrono::round<std::chrono::milliseconds>(pause).count()));
  http::response out =
      error_response({error_code::over_quota, fmt::format("The user's {} is used up.", broker::quota_name(kind))});
  out.headers.emplace_back("Retry-After", std::to_string(std::chrono::ceil<std::chrono::seconds>(pause).count()));
  return out;
}

rt::task<http::response> service::run_within_quota(const http::request& request, timed_handler handler) {
  const user_rights rights(node_, request);
  count_for_user(rights, broker::user_measure::requests, 1);
  if (auto refused = check_quota(broker::quota_kind::request, rights)) co_return *std::move(refused);
  request_time time(node_.main_world(), broker::socket_charge + request.decode_time);
  http::response out = co_await handler(request, time);
  charge_quota(broker::quota_kind::request, rights,
               static_cast<std::uint64_t>(std::chrono::nanoseconds(time.spent()).count()));
  co_return out;
}

void service::audit_write(const http::request& request, const user_rights& of, const std::string& topic) {
  namespace audit = security::audit;
  if (node_.audit_log() == nullptr || !node_.audit_log()->logs_access_to(topic)) return;
  const rt::world& world = node_.main_world();
  const std::string principal = fmt::format("User:{}", of.user());
  if (!request.connection_marks->insert(fmt::format("{} {}", topic, principal)).second) return;
  node_.audit_log()->write(world, audit::event_kind::access, audit::outcome::success,
                           {.principal = principal, .address = request.client_address, .listener = listener_name},
                           [&](audit::json_line& line) {
                             line.text("operation", "Write").text("resource_type", "Topic").text("resource", topic);
                           });
}

rt::task<http::response> service::produce(const http::request& request, request_parser parse, request_time& time) {
  rt::world& world = node_.main_world();
  const std::string topic(request.parameter("topic"));
  const user_rights rights(node_, request);
  if (const auto refused = check_topic(topic, rights)) co_return error_response(*refused);
  if (auto refused = check_quota(broker::quota_kind::produce, rights)) co_return *std::move(refused);
  // The records can be counted only once they are built, so such bodies take turns. A record takes at least two bytes.
  std::optional<storage::async_mutex::guard> turn;
  if (request.body.size() / 2 > covered_records_max(request.body.size())) turn.emplace(co_await large_bodies_.lock());
  auto parsed = co_await world.offload([&] { return time.measure([&] { return parse(request); }); });
  if (!parsed) co_return error_response(parsed.error());
  const std::size_t count = parsed->records.size();
  const record_reservation reserved(uncovered_records_,
                                    count - std::min(count, covered_records_max(request.body.size())));
  if (count > covered_records_max(request.body.size()) && uncovered_records_ > uncovered_records_max) {
    http::response out =
        error_response({error_code::busy, "The node is busy with other requests of many short records."});
    out.headers.emplace_back("Retry-After", "1");
    co_return out;
  }
  turn.reset();
  registry_call registry;
  if (options_.registry) registry = std::bind_front(options_.registry, std::cref(request));
  co_await encode_with_schemas(world, registry, large_schemas_, topic, parsed->records, time);
  // As in the REST Proxy, a v2 request is encoded whole or not at all.
  const auto unencoded = std::ranges::find_if(parsed->records, has_failed);
  if (parsed->dialect == dialect::v2 && unencoded != parsed->records.end())
    co_return error_response(*unencoded->failure);
  co_await validate_schema_ids(node_, topic, parsed->records);
  // The topic may have been deleted meanwhile.
  if (const auto refused = check_topic(topic, rights)) co_return error_response(*refused);
  time.measure([&] { place_records(topic, parsed->records); });
  const bool is_v3 = parsed->dialect == dialect::v3 || parsed->dialect == dialect::v3_batch;
  if (!is_v3 && std::ranges::all_of(parsed->records, has_failed)) {
    co_return nothing_written_response(*parsed, *parsed->records.front().failure);
  }
  const bool keeps_dead_letters = parsed->dialect == dialect::plain;
  std::uint64_t bytes = wire::batch_layout::header_size;
  for (const record& one : parsed->records) {
    if (!one.failure || keeps_dead_letters) bytes += batch_bytes(one) - wire::batch_layout::header_size;
  }
  if (const auto refused = co_await create_for_user(node_, topic, request, rights)) {
    http::response out = error_response(*refused);
    if (refused->code == error_code::over_quota) out.headers.emplace_back("Retry-After", "1");
    co_return out;
  }
  charge_quota(broker::quota_kind::produce, rights, bytes);
  count_for_user(rights, broker::user_measure::produced_bytes, bytes);
  audit_write(request, rights, topic);
  if (keeps_dead_letters) {
    // First, so that nothing is written if they can't be stored.
    const auto refused =
        co_await store_dead_letters(node_, *options_.writer, topic, parsed->records, options_.request_bytes_max);
    if (refused) co_return nothing_written_response(*parsed, *refused);
  }
  co_await options_.writer->write(topic, parsed->records);
  if (has_refused_some_records(*parsed)) {
    // The topic's leader may have refused more.
    if (keeps_dead_letters) {
      const auto refused =
          co_await store_dead_letters(node_, *options_.writer, topic, parsed->records, options_.request_bytes_max);
      if (refused) co_return error_response({refused->code, refused->message + " The other records are written."});
    }
    dropped_.report(world, topic, parsed->records);
  }
  co_return time.measure([&] { return produce_response(*parsed, node_.cluster_id()); });
}

rt::task<http::response> service::list_topics(const http::request& request, request_time& time) const {
  const user_rights rights(node_, request);
  std::vector<std::string> names;
  time.measure([&] {
    node_.view().image->topic_ids.for_each([&](const std::string& name, const topic_id&) {
      if (!broker::is_internal_topic(name) && rights.allows(acl_operation::describe, acl_resource::topic, name)) {
        names.push_back(name);
      }
    });
    std::ranges::sort(names);
  });
  co_return http::response{
      .content_type = "application/vnd.kafka.v2+json",
      .body = values::to_json(connect::value::array(std::vector<connect::value>(names.begin(), names.end())))};
}

rt::task<http::response> service::list_clusters() const {
  using connect::value;
  const value cluster = value::map({{"kind", "KafkaCluster"}, {"cluster_id", node_.cluster_id()}});
  co_return http::response{
      .content_type = "application/json",
      .body = values::to_json(value::map({{"kind", "KafkaClusterList"}, {"data", value::array({cluster})}}))};
}

}  // namespace moldau::http_produce
