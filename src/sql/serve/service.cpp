#include "sql/serve/service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <list>

#include "core/base/hosts.hpp"
#include "core/real_world/host.hpp"
#include "core/security/tls/https.hpp"
#include "sql/serve/http/http_server.hpp"
#include "sql/serve/postgres/server.hpp"

namespace moldau::serve {
namespace {

constexpr std::size_t connections_max = 10'000;

result<void> check_exposure(const options& with, const std::string& host) {
  if (base::is_loopback(host) || (!with.login_mechanisms.empty() && with.tls)) return {};
  return fail(errc::invalid_argument,
              fmt::format("{} isn't a loopback address, so the service needs --login and --tls FILE", host));
}

class service {
 public:
  service(rt::world& home, const options& with, client::admin for_tables, client::admin for_users,
          http::secure_layer tls)
      : parts_(home, with, std::move(for_tables)),
        logins_(parts_, std::move(for_users)),
        tls_(std::move(tls)),
        postgres_(parts_, logins_, tls_) {}

  /// Returns the URLs.
  result<std::string> start() {
    const options& with = parts_.settings;
    std::string urls;
    for (const bool is_http : {true, false}) {
      const std::optional<rt::endpoint>& address = is_http ? with.http : with.postgres;
      if (!address) continue;
      MOLDAU_TRY(check_exposure(with, address->host));
      MOLDAU_TRY_ASSIGN(std::unique_ptr<rt::listener> port, parts_.home.net().listen(*address));
      // "localhost" is looked up like any name.
      MOLDAU_TRY(check_exposure(with, port->local().host));
      urls += fmt::format("{}{}://{}", urls.empty() ? "" : " and ",
                          !is_http ? "postgresql"
                          : tls_   ? "https"
                                   : "http",
                          port->local().to_string());
      rt::spawn(accept_all(std::move(port), is_http));
    }
    rt::spawn(tick());
    return urls;
  }

 private:
  rt::task<void> accept_all(std::unique_ptr<rt::listener> port, bool is_http) {
    while (true) {
      auto accepted = co_await port->accept();
      if (!accepted) {
        parts_.settings.log(accepted.error().message);
        co_await parts_.home.sleep_for(std::chrono::seconds(1));
      } else if (clients_.size() < connections_max || make_room()) {
        rt::spawn(serve_client(clients_.emplace(clients_.end(), *std::move(accepted)), is_http));
      }
    }
  }

  /// Closes the oldest connection without a login. Returns whether there was one.
  bool make_room() {
    const auto oldest =
        std::ranges::find_if(clients_, [](const channel& one) { return !one.has_logged_in && !one.has_timed_out; });
    if (oldest == clients_.end()) return false;
    oldest->has_timed_out = true;
    oldest->stream->close();
    return true;
  }

  rt::task<void> serve_client(std::list<channel>::iterator client, bool is_http) {
    try {
      if (is_http) co_await serve_http(parts_, logins_, tls_, *client);
      if (!is_http) co_await postgres_.serve(*client);
    } catch (const std::exception& why) {
      parts_.settings.log(
          fmt::format("closed the connection of {}: {}", client->stream->remote().to_string(), why.what()));
    }
    co_await client->finish();
    clients_.erase(client);
  }

  rt::task<void> tick() {
    while (true) {
      co_await parts_.home.sleep_for(std::chrono::seconds(1));
      for (channel& client : clients_) client.tick();
      parts_.connections->set(static_cast<double>(clients_.size()));
      parts_.tables.tick();
      logins_.tick();
    }
  }

  service_parts parts_;
  login_desk logins_;
  const http::secure_layer tls_;
  postgres::server postgres_;
  std::list<channel> clients_;
};

}  // namespace

error run_service(options with, const std::function<void(const std::string&)>& on_listening) {
  if (with.http) with.host_names.push_back(with.http->host);
  // Followers keep their workers. Threads start only as they are needed.
  real_world::host host({.cores = 1,
                         .workers = (2 * table_registry::tables_max) + query_runner::queries_max +
                                    service_parts::waits_max + service_parts::checks_max + 16});
  rt::world& home = host.core(0);
  result<http::secure_layer> tls;
  if (with.tls) tls = security::tls::reloading_https(home, *with.tls, security::tls::side::server);
  if (!tls) return tls.error();
  auto for_tables = client::admin::make(with.reading.consumer.client);
  auto for_users = client::admin::make(with.reading.consumer.client);
  if (!for_tables || !for_users) return (for_tables ? for_users : for_tables).error();
  service running(home, with, *std::move(for_tables), *std::move(for_users), *std::move(tls));
  host.on_signal({SIGINT, SIGTERM}, [](int) { std::_Exit(0); });
  result<std::string> urls;
  home.post([&] {
    urls = running.start();
    if (!urls) return host.stop();
    on_listening(*urls);
  });
  host.run();
  return urls.error();
}

}  // namespace moldau::serve
