#include "admin/cli/io/io_http.hpp"

#include <future>
#include <utility>

#include "core/http/client.hpp"
#include "core/rt/loop_thread.hpp"
#include "core/rt/spawn.hpp"
#include "core/security/basic_auth.hpp"
#include "core/security/tls/https.hpp"
#include "moldau/client/io_thread.hpp"

namespace moldau::cli::io {
namespace {

using http_outcome = result<moldau::http::response>;

rt::task<void> deliver_response(rt::task<http_outcome> request, std::promise<http_outcome> to) {
  to.set_value(co_await std::move(request));
}

}  // namespace

result<http_answer> http(const std::string& url, const std::string& verb, const std::string& target,
                         const std::string& body, std::int64_t timeout_ms, const http_credentials& credentials) {
  namespace web = moldau::http;
  namespace tls = security::tls;
  MOLDAU_TRY_ASSIGN(const web::url to, web::parse_url(url));
  web::outgoing_request request{.target = target,
                                .headers = {{"Content-Type", "application/json"}, {"Accept", "application/json"}},
                                .body = body};
  for (const web::method each : {web::method::post, web::method::put, web::method::del, web::method::patch}) {
    if (name(each) == verb) request.verb = each;
  }
  if (!credentials.user.empty()) request.headers.push_back(security::basic_authorization(credentials.user));

  const auto thread = client::io_thread::start();
  rt::world& world = thread->loop()->world();
  web::secure_layer secure;
  if (to.is_https) {
    MOLDAU_TRY_ASSIGN(const tls::settings settings, tls::read_settings(credentials.tls));
    MOLDAU_TRY_ASSIGN(auto context, tls::context::load(world.files(), settings, tls::side::client));
    secure = tls::https(std::move(context));
  }
  std::promise<http_outcome> outcome;
  auto pending = outcome.get_future();
  world.post([&] {
    rt::spawn(deliver_response(web::ask(world, to.server, std::move(request), timeout_ms, std::move(secure)),
                               std::move(outcome)));
  });
  MOLDAU_TRY_ASSIGN(web::response response, pending.get());
  return http_answer{.status = response.status, .body = std::move(response.body)};
}

}  // namespace moldau::cli::io
