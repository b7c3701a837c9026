#include "admin/console/service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <deque>
#include <utility>

#include "admin/console/api.hpp"
#include "admin/console/embedded.hpp"
#include "admin/console/guard.hpp"
#include "admin/console/login.hpp"
#include "core/base/assert.hpp"
#include "core/base/hosts.hpp"
#include "core/http/client.hpp"
#include "core/real_world/host.hpp"
#include "core/security/basic_login.hpp"
#include "core/security/tls/https.hpp"
#include "moldau/connect/config.hpp"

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

http::response redirect_to(std::string location) {
  return with_safety_headers({.status = 303, .headers = {{"Location", std::move(location)}}});
}

void add_pages(http::server& to, const options& of) {
  for (const embedded_page& page : embedded_pages()) {
    const http::handler send = [page, &of](const http::request& request) -> rt::task<http::response> {
      // The pages' links are relative, so a cluster's address needs its final slash.
      if (request.path == of.path_of("")) co_return redirect_to(of.name + "/");
      co_return with_safety_headers({.content_type = content_type_of(page.name), .body = std::string(page.content)});
    };
    to.route(http::method::get, of.path_of(fmt::format("/{}", page.name)), send);
    if (page.name == "index.html") to.route(http::method::get, of.path_of("/"), send);
  }
}

/// Each cluster has its own sessions, so a password goes only to the cluster that its user has chosen.
struct served_cluster {
  served_cluster(rt::world& home, const options& chosen, std::shared_ptr<workspace> shared)
      : settings(chosen),
        users(home, chosen),
        logins(home, chosen, users),
        routes(home, chosen, users, std::move(shared)) {}

  const options& settings;
  sessions users;
  login_routes logins;
  api routes;
};
using served_clusters = std::deque<served_cluster>;

void add_clusters(http::server& to, served_clusters& all) {
  for (served_cluster& one : all) {
    add_pages(to, one.settings);
    one.logins.add_to(to);
    one.routes.add_routes(to);
  }
  const options& first = all.front().settings;
  if (first.name.empty()) return;
  to.route(http::method::get, "/", [&first](const http::request&) -> rt::task<http::response> {
    co_return redirect_to(first.path_of("/").substr(1));
  });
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

result<http::server::options> server_options(rt::world& home, const served_clusters& all) {
  const options& chosen = all.front().settings;
  MOLDAU_TRY(security::check_password_hashes(chosen.access.users));
  http::server::options out{
      .error_response =
          [](int status, std::string_view sentence) {
            return error_response(status, error_code_for(status), sentence);
          },
      .check_access = [&chosen](const http::request& request) { return check_access(chosen.access, request); },
      .check_login = security::basic_login(home, chosen.access.users),
      .observer = chosen.audit.observer()};
  if (chosen.login.is_used()) {
    out.check_login = [&all](http::request& head, const std::string&) {
      const auto named = std::ranges::find_if(
          all, [&](const served_cluster& one) { return head.path.starts_with(one.settings.path_of("/")); });
      return (named == all.end() ? all.front() : *named).logins.check(head);
    };
  }
  if (chosen.access.is_https) {
    MOLDAU_TRY_ASSIGN(out.secure, security::tls::reloading_https(home, chosen.tls, security::tls::side::server));
  }
  return out;
}

rt::task<void> shut_down(real_world::host& host, served_clusters& all, http::server& server) {
  // The console stores nothing, so a silent worker or registry isn't worth waiting for.
  const auto limit = host.core(0).post_at(host.core(0).now() + stop_timeout, [] { std::_Exit(0); });
  rt::gate closing;
  closing.spawn(server.stop());
  for (served_cluster& one : all) {
    closing.spawn(one.users.stop());
    closing.spawn(one.routes.stop());
  }
  co_await closing.drained();
  if (auto* const audit_log = all.front().settings.audit.to) co_await audit_log->close();
  host.stop();
}

}  // namespace

result<void> serve(std::vector<options> clusters, const std::function<void(const std::string&)>& on_listening) {
  MOLDAU_ASSERT(!clusters.empty());
  options& chosen = clusters.front();
  MOLDAU_TRY_ASSIGN(const rt::endpoint address, read_listen_address(chosen.listen));
  unsigned workers = 0;
  for (const options& one : clusters) {
    MOLDAU_ASSERT(one.login.is_used() == chosen.login.is_used());
    MOLDAU_TRY(check_names_and_urls(one));
    workers += api::workers_needed(one);
  }
  const bool has_login = !chosen.access.users.empty() || chosen.login.is_used();
  if (!has_login && !base::is_loopback(address.host)) return login_needed(address.host);
  chosen.access.host_names.push_back(address.host);

  real_world::host host({.cores = 1, .workers = workers});
  rt::world& home = host.core(0);
  base::metrics unserved_metrics;
  MOLDAU_TRY_ASSIGN(const auto audit_log,
                    security::audit::log::open(home, {.directory = chosen.audit_directory}, unserved_metrics));
  for (options& one : clusters) one.audit = {.to = audit_log.get(), .home = &home, .listener = "console"};
  served_clusters all;
  for (const options& one : clusters) {
    std::shared_ptr<workspace> shared;
    if (!one.login.is_used()) {
      MOLDAU_TRY_ASSIGN(shared, workspace::make(home, one, {}));
    }
    all.emplace_back(home, one, std::move(shared));
  }
  MOLDAU_TRY_ASSIGN(http::server::options settings, server_options(home, all));
  http::server server(home, std::move(settings));
  add_clusters(server, all);

  bool is_stopping = false;
  const auto stop = [&](int) {
    if (!std::exchange(is_stopping, true)) rt::spawn(shut_down(host, all, server));
  };
  host.on_signal({SIGINT, SIGTERM}, stop);
  result<void> outcome;
  home.post([&] {
    if (is_stopping) return;
    outcome = server.listen(address);
    // "localhost" is looked up like any name.
    if (outcome && !has_login && !base::is_loopback(server.local().host)) {
      outcome = login_needed(server.local().host);
    }
    if (!outcome) return host.stop();
    for (served_cluster& one : all) {
      one.users.start();
      one.routes.start();
    }
    on_listening(fmt::format("{}://{}/", chosen.access.is_https ? "https" : "http", server.local().to_string()));
  });
  host.run();
  return outcome;
}

}  // namespace moldau::console
