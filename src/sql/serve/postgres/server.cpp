#include "sql/serve/postgres/server.hpp"

#include "core/base/hosts.hpp"

namespace moldau::serve::postgres {
namespace {

constexpr std::size_t login_message_bytes_max = 10'000;
constexpr std::size_t message_bytes_max = std::size_t{1} << 20U;
constexpr std::size_t unsent_bytes_max = std::size_t{64} << 10U;

/// The message stays in the input.
rt::task<outcome<message>> read_login_message(channel& client, bool has_type) {
  while (true) {
    const auto found = find_message(client.input(), has_type, login_message_bytes_max);
    if (!found) co_return std::unexpected(found.error());
    if (*found) co_return **found;
    const bool is_sent = co_await client.flush();
    if (!is_sent) co_return refuse("08006", "");
    const bool is_open = co_await client.read();
    if (!is_open) co_return refuse("08006", "");
  }
}

void append_authentication(std::string& to, std::int32_t request) {
  const length_prefix message(to, 'R');
  append_big_endian(to, request);
}

}  // namespace

rt::task<void> server::serve(channel& client) {
  auto startup = co_await negotiate(client);
  outcome<std::shared_ptr<user_access>> user;
  if (!startup) user = std::unexpected(startup.error());
  if (startup && *startup) user = co_await log_in(client, (*startup)->user);
  if (user && *user) co_await run_session(client, **std::move(startup), **user);
  if (!user && !user.error().message.empty()) append_report(client.output, "FATAL", user.error());
  std::ignore = co_await client.flush();
}

rt::task<outcome<std::optional<startup_request>>> server::negotiate(channel& client) {
  using enum startup_request::purpose;
  bool is_encrypted = false;
  for (int attempt = 0; attempt < 3; ++attempt) {
    const auto first = co_await read_login_message(client, false);
    if (!first) co_return std::unexpected(first.error());
    auto request = parse_startup(first->body);
    client.consume(first->size_bytes);
    if (!request) co_return std::unexpected(request.error());
    if (request->kind == cancel) {
      if (const auto found = sessions_.find(request->key); found != sessions_.end()) found->second->cancel();
      co_return std::nullopt;
    }
    if (request->kind == startup_request::purpose::session) {
      if (!is_encrypted && !base::is_loopback(client.stream->remote().host))
        co_return refuse("28000", "a password needs TLS; connect with sslmode=verify-full");
      if (request->needs_negotiation) {
        const length_prefix message(client.output, 'v');
        append_big_endian<std::int32_t>(client.output, 3 << 16);
        append_big_endian(client.output, static_cast<std::int32_t>(request->unknown_extensions.size()));
        for (const std::string& name : request->unknown_extensions) append_string(client.output, name);
      }
      co_return *std::move(request);
    }
    const bool begins_tls = request->kind == tls && tls_ && !is_encrypted;
    // Bytes from before the handshake would pass for encrypted ones.
    if (begins_tls && !client.input().empty())
      co_return refuse(protocol_violation, "data came before the TLS handshake");
    client.output += begins_tls ? 'S' : 'N';
    if (!begins_tls) continue;
    const bool is_sent = co_await client.flush();
    if (!is_sent) co_return std::nullopt;
    const std::string no_host;
    const result<void> secured = co_await tls_(parts_.home, client.stream, no_host, 10'000);
    if (!secured) co_return std::nullopt;
    is_encrypted = true;
  }
  co_return refuse(protocol_violation, "the startup message is missing");
}

rt::task<outcome<std::shared_ptr<user_access>>> server::log_in(channel& client, const std::string& user) {
  if (logins_.anonymous()) co_return logins_.anonymous();
  // Only a broker can check a SCRAM proof, and it can't be relayed. So the service asks for the password itself.
  append_authentication(client.output, 3);
  const auto reply = co_await read_login_message(client, true);
  if (!reply) co_return std::unexpected(reply.error());
  body_reader in(reply->body);
  std::string password(in.take_string());
  if (reply->type != 'p' || !in.is_complete()) co_return refuse(protocol_violation, "a password must follow");
  client.consume(reply->size_bytes);
  const auto access = co_await logins_.log_in(user, std::move(password), client.stream->remote().host);
  if (!access) co_return std::unexpected(to_failure(access.error()));
  co_return *access;
}

rt::task<void> server::run_session(channel& client, startup_request startup, user_access& user) {
  client.has_logged_in = true;
  client.seconds_left = 0;
  std::string& out = client.output;
  append_authentication(out, 0);
  startup.variables.report(out, nullptr);
  // The first half is the process id, which clients take for positive.
  const std::uint64_t key = parts_.home.random() >> 1U;
  {
    const length_prefix message(out, 'K');
    append_big_endian(out, key);
  }
  session running(user, {std::move(startup.variables), startup.user}, out, [&client] { return client.flush(); });
  const std::shared_ptr<void> entry(nullptr, [this, key](void*) { sessions_.erase(key); });
  sessions_.emplace(key, &running);
  const std::stop_callback on_leaving(client.watch_for_end(), [&running] { running.cancel(); });
  bool is_open = co_await running.handle({.type = 'S'});
  while (is_open) {
    const auto next = find_message(client.input(), true, message_bytes_max);
    if (!next) co_return append_report(out, "FATAL", next.error());
    if (*next) {
      is_open = co_await running.handle(**next);
      client.consume((*next)->size_bytes);
      if (out.size() < unsent_bytes_max) continue;
    }
    if (is_open) is_open = co_await client.flush();
    if (*next || !is_open) continue;
    client.seconds_left = client.input().empty() ? 0 : channel::transfer_seconds;
    is_open = co_await client.read();
    client.seconds_left = 0;
  }
}

}  // namespace moldau::serve::postgres
