#include "console/service.hpp"

#include <fmt/format.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <utility>

#include "base/assert.hpp"
#include "console/api.hpp"
#include "console/embedded.hpp"
#include "console/guard.hpp"
#include "console/login.hpp"
#include "http/client.hpp"
#include "moldau/connect/config.hpp"
#include "rt_asio/host.hpp"
#include "security/basic_login.hpp"
#include "security/tls/https.hpp"

namespace moldau::console {
namespace {

constexpr std::chrono::seconds stop_timeout{2};

std::string content_type_of(std::string_view file) {
  const std::map<std::string_view, std::string> types = {{".html", "text/html; charset=utf-8"},
                                                         {".js", "text/javascript; charset=utf-8"},
                                                         {".css", "text/css; charset=utf-8"},
                                                         {".svg", "image/svg+xml"},
                                                         {".png", "image/png"},
                                                         {".ico", "image/x-icon"},
                                                         {".txt", "text/plain; charset=utf-8"}};
  const auto found = types.find(file.substr(file.rfind('.')));
  MOLDAU_ASSERT(found != types.end());
  return found->second;
}

void add_pages(http::server& to) {
  for (const embedded_page& page : embedded_pages()) {
    const http::handler send = [page](const http::request&) -> rt::task<http::response> {
      co_return with_safety_headers({.content_type = content_type_of(page.name), .body = std::string(page.content)});
    };
    to.route(http::method::get, fmt::format("/{}", page.name), send);
    if (page.name == "index.html") to.route(http::method::get, "/", send);
  }
}

result<rt::endpoint> read_listen_address(const std::string& text) {
  const auto url = http::parse_url(text.starts_with(':') ? "http://0.0.0.0" + text : "http://" + text);
  const bool has_port = url && text.ends_with(fmt::format(":{}", url->server.port));
  if (has_port && url->target == "/") return url->server;
  return fail(errc::invalid_argument, fmt::format("--listen should be HOST:PORT, not '{}'", text));
}

result<void> check_names_and_urls(const options& chosen) {
  for (const std::string& name : chosen.access.host_names) {
    if (name.empty() || name.find_first_of(":/*, ") != std::string::npos) {
      return fail(errc::invalid_argument,
                  fmt::format("--allow-host takes one host name without a port, not '{}'", name));
    }
  }
  for (const std::string& cluster : chosen.connect) {
    const std::vector<std::string> urls = connect::detail::split(cluster);
    if (urls.empty()) return fail(errc::invalid_argument, "--connect needs a worker's URL");
    for (const std::string& url : urls) {
      if (const auto parsed = http::parse_url(url); !parsed) {
        return fail(errc::invalid_argument, "--connect: " + parsed.error().message);
      }
    }
  }
  return {};
}

std::unexpected<error> login_needed(const std::string& host) {
  return fail(
      errc::invalid_argument,
      fmt::format(
          "{} isn't a loopback address, so the console needs a login: give --login, --oidc FILE or --users FILE",
          host));
}

std::string_view error_code_for(int status) {
  switch (status) {
    case 401:
      return "login";
    case 404:
      return "not_found";
    case 429:
    case 503:
      return "busy";
    case 500:
      return "internal";
    default:
      return "bad_request";
  }
}

result<http::server::options> server_options(rt::world& home, const options& chosen, const login_routes& logins) {
  MOLDAU_TRY(security::check_password_hashes(chosen.access.users));
  http::server::options out{
      .error_response =
          [](int status, std::string_view sentence) {
            return error_response(status, error_code_for(status), sentence);
          },
      .check_access = [&chosen](const http::request& request) { return check_access(chosen.access, request); },
      .check_login = security::basic_login(home, chosen.access.users)};
  if (chosen.login.is_used()) {
    out.check_login = [&logins](http::request& head, const std::string&) { return logins.check(head); };
  }
  if (chosen.access.is_https) {
    MOLDAU_TRY_ASSIGN(out.secure, security::tls::reloading_https(home, chosen.tls, security::tls::side::server));
  }
  return out;
}

rt::task<void> shut_down(rt_asio::host& host, api& routes, sessions& users, http::server& server) {
  // The console stores nothing, so a silent worker or registry isn't worth waiting for.
  const auto limit = host.core(0).post_at(host.core(0).now() + stop_timeout, [] { std::_Exit(0); });
  rt::gate closing;
  closing.spawn(server.stop());
  closing.spawn(users.stop());
  co_await routes.stop();
  co_await closing.drained();
  host.stop();
}

}  // namespace

result<void> serve(options chosen, const std::function<void(const std::string&)>& on_listening) {
  MOLDAU_TRY_ASSIGN(const rt::endpoint address, read_listen_address(chosen.listen));
  MOLDAU_TRY(check_names_and_urls(chosen));
  const bool has_login = !chosen.access.users.empty() || chosen.login.is_used();
  if (!has_login && !is_loopback(address.host)) return login_needed(address.host);
  chosen.access.host_names.push_back(address.host);

  rt_asio::host host({.cores = 1, .workers = api::workers_needed(chosen)});
  rt::world& home = host.core(0);
  std::shared_ptr<workspace> shared;
  if (!chosen.login.is_used()) {
    MOLDAU_TRY_ASSIGN(shared, workspace::make(home, chosen, {}));
  }
  sessions users(home, chosen);
  login_routes logins(home, chosen, users);
  MOLDAU_TRY_ASSIGN(http::server::options settings, server_options(home, chosen, logins));
  api routes(home, chosen, users, std::move(shared));
  http::server server(home, std::move(settings));
  add_pages(server);
  logins.add_to(server);
  routes.add_routes(server);

  bool is_stopping = false;
  const auto stop = [&](int) {
    if (!std::exchange(is_stopping, true)) rt::spawn(shut_down(host, routes, users, server));
  };
  host.on_signal({SIGINT, SIGTERM}, stop);
  result<void> outcome;
  home.post([&] {
    if (is_stopping) return;
    outcome = server.listen(address);
    // "localhost" is looked up like any name.
    if (outcome && !has_login && !is_loopback(server.local().host)) {
      outcome = login_needed(server.local().host);
    }
    if (!outcome) return host.stop();
    users.start();
    routes.start();
    on_listening(fmt::format("{}://{}/", chosen.access.is_https ? "https" : "http", server.local().to_string()));
  });
  host.run();
  return outcome;
}

}  // namespace moldau::console
