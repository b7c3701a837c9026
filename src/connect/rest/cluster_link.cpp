#include "connect/rest/cluster_link.hpp"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <array>
#include <chrono>
#include <utility>

#include "connect/rest/answers.hpp"
#include "connect/rest/json_body.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "core/values/base64.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::connect {
namespace {

constexpr std::string_view signature_header = "X-Connect-Authorization";
constexpr std::string_view algorithm_header = "X-Connect-Request-Signature-Algorithm";
constexpr std::int64_t hop_timeout_ms = 90'000;

http::response refused(int status, std::string_view why) {
  return json_response(status, {{"error_code", status}, {"message", why}});
}

/// The request's target anew, without the word about hops.
std::string target_of(const http::request& asked, std::string_view hops) {
  std::string out;
  std::string_view rest = asked.path;
  while (rest.starts_with('/')) {
    rest.remove_prefix(1);
    const auto end = rest.find('/');
    out += "/" + values::percent_encode(rest.substr(0, end));
    rest = end == std::string_view::npos ? std::string_view() : rest.substr(end);
  }
  out += fmt::format("?forward={}", hops);
  for (const auto& [name, text] : asked.query) {
    if (name != "forward") out += fmt::format("&{}={}", values::percent_encode(name), values::percent_encode(text));
  }
  return out;
}

}  // namespace

std::string sign(std::string_view key, std::string_view message) {
  const std::string secret = values::from_base64(key).value_or("");
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
       reinterpret_cast<const unsigned char*>(message.data()), message.size(), digest.data(), &size);
  return values::to_base64(std::as_bytes(std::span(digest)).first(size));
}

void cluster_link::add_routes(http::server& to, const rest_access& access) {
  access.route(to, http::method::post, "/connectors/{connector}/tasks",
               [this](const http::request& asked) { return take_tasks(asked); });
  access.route(to, http::method::put, "/connectors/{connector}/fence",
               [this](const http::request& asked) { return take_fence(asked); });
}

std::optional<http::response> cluster_link::check_signature(const http::request& asked) const {
  if (!in_.group.is_sessioned()) return std::nullopt;
  const auto signature = asked.header(signature_header);
  const auto algorithm = asked.header(algorithm_header);
  if (!signature || algorithm != "HmacSHA256") return refused(400, "The request has to be signed, with HmacSHA256");
  if (!in_.configs.key()) return refused(503, "This worker has no session key yet");
  if (!security::sasl::secrets_equal(*signature, sign(in_.configs.key()->key, asked.body))) {
    return refused(403, "The request's signature isn't right");
  }
  return std::nullopt;
}

rt::task<http::response> cluster_link::take_fence(const http::request& asked) {
  if (auto answered = co_await ask_leader(asked)) co_return *std::move(answered);
  if (auto refusal = check_signature(asked)) co_return *std::move(refusal);
  const auto done = co_await in_.fencer.fence(std::string(asked.parameter("connector")));
  co_return done ? empty_response(204) : refused(status_of(done.error()), done.error().message);
}

rt::task<http::response> cluster_link::take_tasks(const http::request& asked) {
  if (auto answered = co_await ask_leader(asked)) co_return *std::move(answered);
  if (auto refusal = check_signature(asked)) co_return *std::move(refusal);
  const std::optional<json> given = parse_json_body(asked.body);
  if (!given || !given->is_array()) co_return refused(400, "Task configurations have to be a JSON array");
  std::vector<properties> tasks;
  for (const json& one : *given) {
    auto task = read_properties(one);
    if (!task) co_return refused(400, task.error().message);
    tasks.push_back(*std::move(task));
  }
  const auto done = co_await in_.configs.put_tasks(std::string(asked.parameter("connector")), std::move(tasks));
  co_return done ? empty_response(200) : refused(status_of(done.error()), done.error().message);
}

rt::task<result<http::response>> cluster_link::send(std::string url, http::outgoing_request request) {
  MOLDAU_CO_TRY_ASSIGN(const http::url to, http::parse_url(url));
  http::secure_layer secure;
  if (to.is_https) {
    MOLDAU_CO_TRY_ASSIGN(secure, in_.security.for_workers());
  }
  co_return co_await http::ask(in_.home, to.server, std::move(request), hop_timeout_ms, std::move(secure));
}

rt::task<http::response> cluster_link::forward(std::string url, const http::request& asked) {
  const std::string_view hops = asked.query_value("forward") == "true" ? "false" : "true";
  http::outgoing_request out{.verb = asked.verb, .target = target_of(asked, hops), .body = asked.body};
  out.headers.emplace_back("Content-Type", "application/json");
  const auto earlier_hops = asked.header("X-Forwarded-For");
  out.headers.emplace_back("X-Forwarded-For", earlier_hops ? fmt::format("{}, {}", *earlier_hops, asked.client_address)
                                                           : asked.client_address);
  for (const std::string_view name : {std::string_view("Authorization"), signature_header, algorithm_header}) {
    if (const auto given = asked.header(name)) out.headers.emplace_back(name, *given);
  }
  auto answer = co_await send(std::move(url), std::move(out));
  co_return answer ? *std::move(answer) : refused(500, answer.error().message);
}

rt::task<std::optional<http::response>> cluster_link::ask_leader(const http::request& asked) {
  // A worker that has just started is told soon who leads.
  const auto patience = in_.home.now() + std::chrono::seconds(10);
  while (!in_.group.is_leader() && in_.group.leader_url().empty() && in_.home.now() < patience) {
    co_await in_.home.sleep_for(std::chrono::milliseconds(20));
  }
  if (in_.group.is_leader()) co_return std::nullopt;
  if (in_.group.leader_url().empty() || asked.query_value("forward") == "false") {
    co_return refused(409, "Cannot complete request because of a conflicting operation (e.g. worker rebalance)");
  }
  co_return co_await forward(in_.group.leader_url(), asked);
}

rt::task<std::optional<http::response>> cluster_link::ask_worker(std::string url, const http::request& asked) {
  if (asked.query_value("forward") == "false") {
    co_return refused(409, "Cannot complete request because of a conflicting operation (e.g. worker rebalance)");
  }
  co_return co_await forward(std::move(url), asked);
}

rt::task<result<void>> cluster_link::publish_tasks(std::string name, std::vector<properties> tasks) {
  if (in_.group.is_leader()) co_return co_await in_.configs.put_tasks(std::move(name), std::move(tasks));
  http::outgoing_request out{.verb = http::method::post,
                             .target = fmt::format("/connectors/{}/tasks", values::percent_encode(name))};
  out.body = json(tasks).dump(-1, ' ', false, json::error_handler_t::replace);
  co_return co_await tell_leader(std::move(out), "the task configurations");
}

rt::task<result<void>> cluster_link::admit_tasks(std::string name, std::uint64_t tasks_version) {
  const std::chrono::milliseconds sync_timeout(in_.config.integer("worker.sync.timeout.ms"));
  const auto check_version = [&]() -> result<void> {
    const configured_connector* const now = in_.configs.find(name);
    if (now != nullptr && now->tasks_version == tasks_version) return {};
    return fail(errc::rebalance_in_progress, "the connector has newer task configurations");
  };
  MOLDAU_CO_TRY(co_await in_.configs.catch_up(sync_timeout));
  MOLDAU_CO_TRY(check_version());
  if (!in_.configs.needs_fencing(name)) co_return result<void>();
  if (in_.group.is_leader()) {
    MOLDAU_CO_TRY(co_await in_.fencer.fence(name));
  } else {
    http::outgoing_request out{.verb = http::method::put,
                               .target = fmt::format("/connectors/{}/fence", values::percent_encode(name))};
    MOLDAU_CO_TRY(co_await tell_leader(std::move(out), "to fence the earlier tasks"));
    MOLDAU_CO_TRY(co_await in_.configs.catch_up(sync_timeout));
  }
  MOLDAU_CO_TRY(check_version());
  if (in_.configs.needs_fencing(name)) co_return fail(errc::would_block, "the earlier tasks aren't fenced yet");
  co_return result<void>();
}

rt::task<result<void>> cluster_link::tell_leader(http::outgoing_request out, std::string_view subject) {
  out.headers.emplace_back("Content-Type", "application/json");
  if (in_.group.is_sessioned()) {
    if (!in_.configs.key()) co_return fail(errc::would_block, "there is no session key yet");
    out.headers.emplace_back(signature_header, sign(in_.configs.key()->key, out.body));
    out.headers.emplace_back(algorithm_header, "HmacSHA256");
  }
  MOLDAU_CO_TRY_ASSIGN(const http::response answer, co_await send(in_.group.leader_url(), std::move(out)));
  if (answer.status / 100 == 2) co_return result<void>();
  co_return fail(errc::would_block, fmt::format("the leader refused {}: {} {}", subject, answer.status, answer.body));
}

rt::task<void> cluster_link::renew_key() {
  if (!in_.group.is_leader() || !in_.group.is_sessioned()) co_return;
  const std::int64_t now_ms = in_.home.wall_ms();
  const auto& known = in_.configs.key();
  const std::int64_t ttl_ms = in_.config.integer("inter.worker.key.ttl.ms");
  if (known && known->algorithm == "HmacSHA256" && (ttl_ms <= 0 || now_ms - known->created_ms < ttl_ms)) co_return;
  std::array<unsigned char, 32> secret{};
  if (RAND_bytes(secret.data(), static_cast<int>(secret.size())) != 1) co_return;
  session_key made{.algorithm = "HmacSHA256", .created_ms = now_ms};
  values::append_base64(made.key, std::as_bytes(std::span(secret)));
  if (const auto done = co_await in_.configs.put_session_key(std::move(made)); !done) {
    in_.home.log().named("connect").warn("couldn't write a new session key: {}", done.error().message);
  }
}

}  // namespace moldau::connect
