#include "server/registry/service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/http/response_metrics.hpp"
#include "core/schema/limits.hpp"
#include "core/security/basic_login.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/config.hpp"
#include "server/registry/requests.hpp"
#include "server/registry/rights.hpp"

namespace moldau::registry {
namespace {

constexpr std::string_view response_media_type = "application/vnd.schemaregistry.v1+json";
/// Marks the requests of HTTP producers. No route has this parameter.
constexpr std::string_view producer_topic_parameter = "producer_topic";
constexpr std::size_t logged_warnings_max = 1000;
/// Producers with unknown ids cause at most one barrier in this time.
constexpr auto barrier_interval = std::chrono::milliseconds(50);

http::response failure_response(int code, std::string_view message) {
  std::string body = fmt::format(R"({{"error_code":{},"message":)", code);
  values::append_json_string(body, message);
  return {
      .status = code >= 1000 ? code / 100 : code, .content_type = std::string(response_media_type), .body = body + "}"};
}

/// Keeps web pages from changing schemas through their visitors' browsers.
bool is_cross_origin_change(const http::request& request) {
  const auto origin = request.header("Origin");
  if (!origin || request.verb == http::method::get || request.verb == http::method::head) return false;
  const std::size_t scheme = origin->find("://");
  return scheme == std::string_view::npos ||
         !connect::detail::equals_without_case(origin->substr(scheme + 3), request.header("Host").value_or(""));
}

http::server::options server_options(http::secure_layer secure, http::login_check login, base::metrics* metrics,
                                     const security::audit::http_events& audit) {
  const auto check_access = [](const http::request& request) -> std::optional<http::response> {
    if (is_cross_origin_change(request)) return failure_response(403, "Requests from other origins are refused");
    return std::nullopt;
  };
  // Escapes make a schema longer inside a request. Each client keeps a connection.
  return {.max_body_bytes = 3 * schema::schema_bytes_max,
          .max_connections = 4096,
          .error_response = failure_response,
          .secure = std::move(secure),
          .check_access = check_access,
          .check_login = std::move(login),
          .on_response = metrics == nullptr ? nullptr : http::count_responses(*metrics, "moldau_registry"),
          .observer = audit.observer()};
}

}  // namespace

service::service(rt::world& world, options chosen)
    : world_(world),
      log_(world.log().named("registry")),
      timeout_ms_(chosen.timeout_ms),
      login_(chosen.login ? std::move(chosen.login) : security::basic_login(world, chosen.users)),
      rights_of_(std::move(chosen.rights_of)),
      rights_of_producer_(std::move(chosen.rights_of_producer)),
      topic_(world, std::move(chosen.topic)),
      audit_(chosen.audit),
      server_(world, server_options(std::move(chosen.secure), login_, chosen.metrics, audit_)),
      state_lock_(world),
      write_lock_(world),
      read_lock_(world) {
  state_.set_default_compatibility(std::move(chosen.default_compatibility));
  for (const auto routes : {read_routes(), write_routes(), setting_routes()}) {
    for (const api_route& route : routes) {
      const http::handler handler = [this, &route](const http::request& request) { return serve(route, request); };
      server_.route(route.verb, route.pattern, handler);
      routes_.add(route.verb, route.pattern, handler);
    }
  }
}

rt::task<void> service::stop() {
  is_stopping_ = true;
  topic_.close();
  co_await server_.stop();
}

rt::task<http::response> service::serve_for(const http::request& sender, http::outgoing_request asked) {
  const auto where = http::parse_target(asked.target);
  auto match = where ? routes_.find(asked.verb, where->segments) : http::router::match();
  if (match.found == nullptr) co_return failure_response(404, "There is no such subject or schema");
  http::request request{.verb = asked.verb,
                        .path = where->path,
                        .query = where->query,
                        .parameters = std::move(match.parameters),
                        .body = std::move(asked.body),
                        .client_address = sender.client_address,
                        .user = sender.user};
  request.parameters.emplace_back(producer_topic_parameter, sender.parameter("topic"));
  // With rights, the sender's own port has checked the login of the same cluster's user.
  if (login_ && !rights_of_) {
    if (const auto given = sender.header("Authorization")) request.headers.emplace_back("Authorization", *given);
    if (const auto refusal = co_await login_(request, sender.client_address)) {
      audit_.login(request, refusal->user, refusal->message);
      co_return failure_response(refusal->status, refusal->message);
    }
  }
  co_return co_await (*match.found)(request);
}

rt::task<result<std::vector<std::string>>> service::check_registrations(std::vector<registration_query> queries,
                                                                        rt::time_point deadline) {
  std::vector<std::string> reasons(queries.size());
  // A producer gives up a refused record, so a refusal must be certain.
  for (const auto read : {&service::catch_up, &service::catch_up_for_certain}) {
    if (const auto current = co_await (this->*read)(deadline); !current) {
      co_return fail(current.error().code, unavailable(current.error()).error().message);
    }
    const auto held = co_await state_lock_.lock();
    co_await world_.offload([&] {
      for (std::size_t i = 0; i < queries.size(); ++i) reasons[i] = explain_unregistered(state_, queries[i]);
    });
    if (std::ranges::all_of(reasons, [](const std::string& one) { return one.empty(); })) break;
  }
  co_return reasons;
}

void service::log_change(const http::request& request) const {
  const std::string line =
      fmt::format("{:?} at {} changed the schema registry: {} {:?}{}", request.user, request.client_address,
                  name(request.verb), request.path, query_flag(request, "permanent") ? ", permanently" : "");
  // The default level shows the changes of named users.
  if (request.user.empty()) return log_.named("audit").info("{}", line);
  log_.named("audit").warn("{}", line);
}

rt::task<http::response> service::serve(const api_route& route, const http::request& request) {
  const rt::time_point deadline = world_.now() + std::chrono::milliseconds(timeout_ms_);
  const auto serve_it = route.access == api_access::write  ? &service::serve_write
                        : route.access == api_access::read ? &service::serve_read
                                                           : &service::serve_by_id;
  auto reply = co_await (this->*serve_it)(route, request, deadline);
  if (reply && !reply->warning.empty()) {
    if (logged_warnings_.size() == logged_warnings_max) logged_warnings_.clear();
    if (logged_warnings_.insert(reply->warning).second) log_.warn("{}", reply->warning);
  }
  if (reply && !reply->records.empty()) log_change(request);
  if (!reply && reply.error().code == api_code::forbidden) {
    log_.named("authorizer").warn("denied a request to the schema registry: {}", reply.error().message);
  }
  http::response out =
      reply ? http::response{.content_type = std::string(response_media_type), .body = std::move(reply->body)}
            : failure_response(static_cast<int>(reply.error().code), reply.error().message);
  // Serializers register schemas that exist already, which changes nothing.
  if (reply ? !reply->records.empty() : route.access == api_access::write) {
    audit_.change(request, out.status, [&](security::audit::json_line& line) {
      if (query_flag(request, "permanent")) line.flag("permanent", true);
      if (reply) add_audited_changes(line, reply->audited);
    });
  }
  co_return out;
}

rt::task<api_result<api_reply>> service::serve_read(const api_route& route, const http::request& request,
                                                    rt::time_point deadline) {
  if (const auto current = co_await catch_up(deadline); !current) co_return unavailable(current.error());
  co_return co_await evaluate(route, request);
}

rt::task<api_result<api_reply>> service::serve_by_id(const api_route& route, const http::request& request,
                                                     rt::time_point deadline) {
  // An id never changes its schema, so a known one is served even while the topic is unavailable.
  static_cast<void>(co_await catch_up_once());
  auto known = co_await evaluate(route, request);
  if (known || known.error().code != api_code::schema_not_found) co_return known;
  // Consumers may skip a record whose schema isn't found, so that response must be certain.
  while (true) {
    auto confirmed = co_await catch_up(deadline);
    if (!confirmed) co_return unavailable(confirmed.error());
    known = co_await evaluate(route, request);
    if (known) co_return known;
    confirmed = co_await topic_.append_barrier();
    if (confirmed) co_return co_await serve_read(route, request, deadline);
    if (!co_await may_retry(confirmed.error().code, deadline)) co_return unavailable(confirmed.error());
  }
}

rt::task<api_result<api_reply>> service::serve_write(const api_route& route, const http::request& request,
                                                     rt::time_point deadline) {
  // Most registrations repeat a known schema; they needn't queue behind writes.
  if (auto reply = co_await serve_read(route, request, deadline); !reply || reply->records.empty()) co_return reply;
  const auto turn = co_await write_lock_.lock();
  while (world_.now() < deadline) {
    if (const auto current = co_await catch_up(deadline); !current) co_return unavailable(current.error());
    // A promotion or a restore may have ended since the last write.
    const auto copied_ms = co_await topic_.read_copied_ms();
    if (!copied_ms) {
      if (!co_await may_retry(copied_ms.error().code, deadline)) co_return unavailable(copied_ms.error());
      continue;
    }
    copied_ms_ = *copied_ms;
    auto reply = co_await evaluate(route, request, true);
    if (!reply || reply->records.empty()) co_return reply;
    const auto has_won = co_await commit(deadline);
    if (!has_won) co_return unavailable(has_won.error());
    if (*has_won) co_return reply;
  }
  co_return unavailable({errc::timed_out, "other writes kept coming first"});
}

rt::task<api_result<api_reply>> service::evaluate(const api_route& route, const http::request& request,
                                                  bool is_writer) {
  const auto held = co_await state_lock_.lock();
  state_.set_cluster_id(topic_.cluster_id());
  state_.set_copied_ms(copied_ms_);
  const subject_rights rights = rights_of_ ? rights_of_(request) : subject_rights();
  const std::string topic(request.parameter(producer_topic_parameter));
  std::optional<subject_rights> producer_rights;
  if (rights_of_producer_ && !topic.empty()) producer_rights = rights_of_producer_(request, topic);
  auto reply = co_await world_.offload([&]() -> api_result<api_reply> {
    if (rights_of_) MOLDAU_API_TRY(check_rights(route, state_, request, rights));
    auto made = route.handler(state_, request, rights);
    // Registering a known schema changes nothing.
    if (producer_rights && made && !made->records.empty()) {
      MOLDAU_API_TRY(check_rights(route, state_, request, *producer_rights));
    }
    if (made && is_writer && audit_.to != nullptr) made->audited = describe_changes(state_, made->records);
    return made;
  });
  if (is_writer && reply && !reply->records.empty()) {
    const std::string token = fmt::format("{:016x}", world_.random());
    pending_ = pending_write{.write = {.sequence = next_sequence_, .token = token, .records = reply->records}};
    // A new id is in the write's own record. That is removed only by a later write, which then carries the id here.
    pending_->write.records.push_back(highest_id_record(state_.highest_reserved_id(), copied_ms_));
  }
  co_return reply;
}

rt::task<result<bool>> service::commit(rt::time_point deadline) {
  while (true) {
    // The same batch may be sent again: the leader appends it at most once.
    const auto appended = co_await topic_.append(pending_->write);
    MOLDAU_CO_TRY(co_await catch_up(deadline));
    if (pending_->has_won) co_return *pending_->has_won;
    const error why = appended ? error{errc::timed_out, "the write isn't in the topic"} : appended.error();
    // A rival's write may be appended, but not committed yet.
    const errc code = why.code == errc::out_of_order_sequence_number ? errc::timed_out : why.code;
    if (!co_await may_retry(code, deadline)) co_return std::unexpected(why);
  }
}

rt::task<result<void>> service::catch_up(rt::time_point deadline) {
  while (true) {
    auto done = co_await catch_up_once();
    if (done) co_return done;
    if (!co_await may_retry(done.error().code, deadline)) co_return done;
  }
}

rt::task<result<void>> service::catch_up_for_certain(rt::time_point deadline) {
  const std::uint64_t begun_before = barriers_begun_;
  const auto turn = co_await barrier_lock_.lock();
  while (last_committed_barrier_ <= begun_before) {
    if (world_.now() >= deadline) co_return fail(errc::timed_out, "the schemas' topic takes no writes");
    if (world_.now() < next_barrier_due_) co_await world_.sleep_until(next_barrier_due_);
    next_barrier_due_ = world_.now() + barrier_interval;
    const std::uint64_t number = ++barriers_begun_;
    const auto appended = co_await topic_.append_barrier();
    if (!appended && !co_await may_retry(appended.error().code, deadline)) co_return appended;
    // After a failure, the read finds the new leader.
    MOLDAU_CO_TRY(co_await catch_up(deadline));
    if (appended) last_committed_barrier_ = number;
  }
  co_return result<void>();
}

rt::task<result<void>> service::catch_up_once() {
  const std::uint64_t begun_before = reads_begun_;
  const auto turn = co_await read_lock_.lock();
  if (reads_begun_ == begun_before) {
    ++reads_begun_;
    last_read_ = co_await read_to_end();
  }
  co_return last_read_;
}

rt::task<result<void>> service::read_to_end() {
  for (bool is_at_end = false; !is_at_end;) {
    MOLDAU_CO_TRY_ASSIGN(topic_chunk chunk, co_await topic_.read());
    is_at_end = chunk.is_at_end;
    if (chunk.is_restart || chunk.next_sequence || !chunk.records.empty()) co_await apply(std::move(chunk));
  }
  co_return result<void>();
}

rt::task<void> service::apply(topic_chunk chunk) {
  const auto held = co_await state_lock_.lock();
  if (chunk.is_restart) {
    log_.error("the schemas' topic was deleted or has lost records; schemas that it no longer holds are gone");
    state_.clear();
    next_sequence_ = 0;
    if (pending_ && !pending_->has_won) pending_->has_won = false;
  }
  co_await world_.offload([&] {
    for (const auto& [at, record] : chunk.records) {
      if (const auto applied = state_.apply(record); !applied) {
        log_.warn("ignoring the schemas' record at offset {}: {}", at.value(), applied.error().message);
      }
    }
  });
  next_sequence_ = chunk.next_sequence.value_or(next_sequence_);
  if (pending_ && !pending_->has_won && !chunk.tokens.empty()) {
    pending_->has_won = std::ranges::count(chunk.tokens, pending_->write.token) > 0;
  }
}

rt::task<bool> service::may_retry(errc code, rt::time_point deadline) {
  const bool may_pass = is_retriable(code) || code == errc::closed || code == errc::offset_out_of_range ||
                        code == errc::broker_not_available || code == errc::invalid_replication_factor;
  if (!may_pass || is_stopping_ || world_.now() >= deadline) co_return false;
  co_await world_.sleep_for(std::chrono::milliseconds(20 + world_.random() % 100));
  co_return true;
}

std::unexpected<api_error> service::unavailable(const error& why) {
  if (why.code == errc::message_too_large) return refuse(api_code::too_large, why.message);
  if (!is_stopping_ && std::exchange(last_warning_, why.message) != why.message) {
    log_.warn("a request failed: {}", why.message);
  }
  return refuse(why.retriable() ? api_code::timed_out : api_code::store_failed,
                "The schemas' store failed: " + why.message);
}

}  // namespace moldau::registry
