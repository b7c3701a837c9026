#include "moldau/schema/registry_client.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <future>
#include <utility>

#include "core/http/client.hpp"
#include "core/http/target.hpp"
#include "core/rt/loop_thread.hpp"
#include "core/rt/spawn.hpp"
#include "core/schema/client/mock_registry.hpp"
#include "core/schema/definitions.hpp"
#include "core/security/basic_auth.hpp"
#include "core/security/tls/https.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "moldau/client/io_thread.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::schema {

using connect::value;

namespace {

constexpr std::string_view registry_media_type = "application/vnd.schemaregistry.v1+json";
constexpr std::string_view registry_prefix = "schema.registry.";
constexpr std::int64_t wrong_mode_code = 42205;

struct registry_address {
  http::url url;
  /// Without credentials.
  std::string shown;
  std::vector<http::name_value> headers;
};

struct client_settings {
  std::vector<registry_address> addresses;
  /// Instead of `addresses`.
  std::string mock_address;
  std::int64_t timeout_ms = 15'000;
  std::int64_t retries = 3;
  std::int64_t retry_wait_ms = 1'000;
  security::tls::settings tls;
};

std::unexpected<error> bad_property(std::string why) {
  return fail(errc::invalid_argument, std::move(why));
}

/// Reads properties and remembers which, so that the rest can be refused.
class property_source {
 public:
  explicit property_source(const registry_client::properties& given) {
    for (const auto& [name, text] : given) {
      // Confluent's clients take every property with this prefix too.
      const bool has_prefix = name.starts_with(registry_prefix) && name != "schema.registry.url";
      left_[name.substr(has_prefix ? registry_prefix.size() : 0)] = connect::detail::trim(text);
    }
  }

  std::string take(const std::string& name) {
    auto node = left_.extract(name);
    return node ? std::move(node.mapped()) : std::string();
  }

  result<void> take_number(const std::string& name, std::int64_t least, std::int64_t& into) {
    const std::string text = take(name);
    if (text.empty()) return {};
    const auto number = connect::detail::parse<std::int32_t>(text);
    if (!number || *number < least) return bad_property(fmt::format("{} must be a number from {} on", name, least));
    into = *number;
    return {};
  }

  /// Call last.
  [[nodiscard]] result<security::tls::settings> take_tls() const {
    for (const auto& [name, text] : left_) {
      if (!name.starts_with("ssl.")) return bad_property("the schema registry client has no property " + name);
    }
    auto read = security::tls::read_settings(left_);
    if (!read) return bad_property("the schema registry's TLS: " + read.error().message);
    return read;
  }

 private:
  registry_client::properties left_;
};

/// The Authorization header that the properties ask for; empty if none.
result<std::string> read_authorization(property_source& from) {
  const std::string basic = from.take("basic.auth.credentials.source");
  const std::string user = from.take("basic.auth.user.info");
  const std::string bearer = from.take("bearer.auth.credentials.source");
  const std::string token = from.take("bearer.auth.token");
  if (!basic.empty() && basic != "URL" && basic != "USER_INFO") {
    return bad_property("basic.auth.credentials.source must be URL or USER_INFO");
  }
  if (!bearer.empty() && bearer != "STATIC_TOKEN") {
    return bad_property("bearer.auth.credentials.source must be STATIC_TOKEN");
  }
  if ((basic == "USER_INFO" || !user.empty()) && !user.contains(':')) {
    return bad_property("basic.auth.user.info must be name:password");
  }
  if (bearer.empty() && token.empty()) return user.empty() ? "" : security::basic_authorization(user).second;
  if (!user.empty()) return bad_property("basic.auth.user.info and bearer.auth.token exclude each other");
  if (token.empty() || std::ranges::any_of(token, [](unsigned char each) { return each <= ' '; })) {
    return bad_property("bearer.auth.token must be a token without white space");
  }
  return "Bearer " + token;
}

result<registry_address> read_address(std::string text, std::string authorization) {
  const std::size_t scheme_end = text.find("://");
  if (const std::size_t at = text.rfind('@'); at != std::string::npos) {
    const std::size_t start = scheme_end < at ? scheme_end + 3 : 0;
    const auto user = http::percent_decode(text.substr(start, at - start), false);
    if (!user) return bad_property("the credentials in schema.registry.url aren't percent-encoded");
    if (authorization.empty()) authorization = security::basic_authorization(*user).second;
    text.erase(start, at + 1 - start);
  }
  while (text.ends_with('/')) text.pop_back();
  auto url = http::parse_url(text);
  if (!url) return bad_property("schema.registry.url: " + url.error().message);
  if (url->target == "/") url->target.clear();
  registry_address out{.url = *std::move(url), .shown = std::move(text), .headers = {}};
  out.headers.emplace_back("Accept", fmt::format("{}, application/json", registry_media_type));
  out.headers.emplace_back("Content-Type", registry_media_type);
  if (!authorization.empty()) out.headers.emplace_back("Authorization", std::move(authorization));
  return out;
}

result<client_settings> read_client_settings(const registry_client::properties& given) {
  property_source from(given);
  client_settings out;
  MOLDAU_TRY_ASSIGN(const std::string authorization, read_authorization(from));
  const std::vector<std::string> urls = connect::detail::split(from.take("schema.registry.url"));
  if (urls.empty()) return bad_property("schema.registry.url must be set");
  for (const std::string& each : urls) {
    if (urls.size() == 1 && each.starts_with("mock://")) {
      out.mock_address = each;
    } else {
      MOLDAU_TRY_ASSIGN(out.addresses.emplace_back(), read_address(each, authorization));
    }
  }
  MOLDAU_TRY(from.take_number("http.read.timeout.ms", 1, out.timeout_ms));
  MOLDAU_TRY(from.take_number("max.retries", 0, out.retries));
  MOLDAU_TRY(from.take_number("retries.wait.ms", 0, out.retry_wait_ms));
  MOLDAU_TRY_ASSIGN(out.tls, from.take_tls());
  return out;
}

std::unexpected<error> registry_unavailable(const registry_address& at, std::string_view why) {
  return fail(errc::network_exception, fmt::format("the schema registry at {} isn't available: {}", at.shown, why));
}

/// Only a registry's own verdict on a request is final. A proxy's 404, say, is not.
result<std::string> interpret_response(const registry_address& from, result<http::response> response) {
  if (!response) {
    // The advice of the TLS layer names a property, which has a prefix for this client.
    std::string& why = response.error().message;
    if (const std::size_t at = why.find("(ssl."); at != std::string::npos) why.insert(at + 1, registry_prefix);
    return registry_unavailable(from, why);
  }
  const int status = response->status;
  const value json = values::parse_json(response->body).value_or(value());
  if (status / 100 == 2) {
    if (json.is_null() && status != 204) return registry_unavailable(from, "its response isn't JSON");
    return std::move(response->body);
  }
  if (status == 400 && response->body.starts_with("This port needs TLS"))
    return registry_unavailable(from, "this port needs TLS, so its URL must begin with https://");
  const std::int64_t code = json["error_code"].integer();
  const std::string_view message = json["message"].text().substr(0, 4000);
  if (status == 404 && code / 100 == 404) return fail(errc::not_found, std::string(message));
  if ((status == 409 || status == 413 || status == 422) && code != 0 && code != wrong_mode_code) {
    return fail(errc::invalid_argument, std::string(message));
  }
  return registry_unavailable(from, fmt::format("HTTP status {}{}{}", status, message.empty() ? "" : ": ", message));
}

std::unexpected<error> unexpected_response(std::string_view lacking) {
  return fail(errc::network_exception, fmt::format("the schema registry's response lacks {}", lacking));
}

/// Ignoring a rule could leave a field unencrypted.
result<void> check_no_rules(const value& json) {
  if (has_content(json["ruleSet"])) return fail(errc::invalid_argument, "the schema has rules, which aren't supported");
  return {};
}

result<definition> response_definition(const value& json) {
  auto schema = read_definition(json);
  if (!schema) return unexpected_response("a schema");
  MOLDAU_TRY(check_no_rules(json));
  return schema;
}

result<subject_version> response_version(std::string_view subject, const std::string& body) {
  const value json = values::parse_json(body).value_or(value());
  const auto version = read_count(json["version"]);
  const auto id = read_count(json["id"]);
  if (!version || !id) return unexpected_response("a version or an id");
  MOLDAU_TRY_ASSIGN(definition schema, response_definition(json));
  return subject_version{.subject = std::string(subject), .version = *version, .id = *id, .schema = std::move(schema)};
}

}  // namespace

struct registry_client::impl {
  using outcome = result<std::string>;

  client_settings settings;
  http::secure_layer secure = {};
  /// The address that responded last. Used on the I/O thread only.
  std::size_t preferred = 0;
  std::shared_ptr<client::io_thread> thread = client::io_thread::start();

  [[nodiscard]] rt::world& world() const { return thread->loop()->world(); }

  rt::task<outcome> ask_one(std::size_t index, http::outgoing_request request) const {
    const registry_address& to = settings.addresses[index];
    request.target.insert(0, to.url.target);
    request.headers = to.headers;
    http::secure_layer layer;
    if (to.url.is_https) layer = secure;
    auto asking = http::ask(world(), to.url.server, std::move(request), settings.timeout_ms, std::move(layer));
    auto response = co_await std::move(asking);
    co_return interpret_response(to, std::move(response));
  }

  rt::task<void> ask_any(http::outgoing_request request, std::promise<outcome> done) {
    const std::size_t count = settings.addresses.size();
    const std::size_t first = preferred;
    outcome last;
    for (std::size_t attempt = 0; attempt < count * static_cast<std::size_t>(settings.retries + 1); ++attempt) {
      if (attempt > 0 && attempt % count == 0) {
        co_await world().sleep_for(std::chrono::milliseconds(settings.retry_wait_ms));
      }
      auto asking = ask_one((first + attempt) % count, request);
      last = co_await std::move(asking);
      if (!last && last.error().code == errc::network_exception) continue;
      preferred = (first + attempt) % count;
      break;
    }
    done.set_value(std::move(last));
  }
};

definition protobuf_definition(std::string_view file_descriptor) {
  return {.type = format::protobuf, .text = values::to_base64(as_bytes(file_descriptor))};
}

result<registry_client> registry_client::make(const properties& given) {
  MOLDAU_TRY_ASSIGN(client_settings settings, read_client_settings(given));
  auto state = std::make_shared<impl>(impl{.settings = std::move(settings)});
  if (std::ranges::any_of(state->settings.addresses, [](const registry_address& each) { return each.url.is_https; })) {
    auto layer = security::tls::reloading_https(state->world(), state->settings.tls, security::tls::side::client);
    if (!layer) return bad_property("the schema registry's TLS: " + layer.error().message);
    state->secure = *std::move(layer);
  }
  return registry_client(std::move(state));
}

result<std::string> registry_client::request(std::string_view method, const std::string& target,
                                             const std::string& body) const {
  constexpr std::array verbs = {http::method::get, http::method::post, http::method::put, http::method::del};
  const auto verb = std::ranges::find_if(verbs, [&](http::method each) { return http::name(each) == method; });
  if (verb == verbs.end() || !target.starts_with('/') ||
      std::ranges::any_of(target, [](unsigned char each) { return each <= ' '; })) {
    return fail(errc::invalid_argument, "a request needs GET, POST, PUT or DELETE, and a percent-encoded path");
  }
  if (impl_->settings.addresses.empty()) return ask_mock_registry(impl_->settings.mock_address, method, target, body);
  std::promise<impl::outcome> done;
  auto pending = done.get_future();
  impl_->world().post(
      [state = impl_.get(), request = http::outgoing_request{.verb = *verb, .target = target, .body = body},
       done = std::move(done)]() mutable { rt::spawn(state->ask_any(std::move(request), std::move(done))); });
  return pending.get();
}

result<std::int32_t> registry_client::register_schema(std::string_view subject, const definition& schema,
                                                      bool normalize) const {
  const auto target = fmt::format("/subjects/{}/versions?normalize={}", percent_encoded(subject), normalize);
  MOLDAU_TRY_ASSIGN(const std::string body, request("POST", target, definition_json(schema)));
  const value json = values::parse_json(body).value_or(value());
  const auto id = read_count(json["id"]);
  if (!id) return unexpected_response("an id");
  // The version may have inherited rules.
  MOLDAU_TRY(check_no_rules(json));
  return *id;
}

result<subject_version> registry_client::lookup(std::string_view subject, const definition& schema,
                                                bool normalize) const {
  const auto target = fmt::format("/subjects/{}?normalize={}", percent_encoded(subject), normalize);
  MOLDAU_TRY_ASSIGN(const std::string body, request("POST", target, definition_json(schema)));
  return response_version(subject, body);
}

result<definition> registry_client::schema_by_id(std::int32_t id) const {
  if (id < 0) return fail(errc::not_found, fmt::format("Schema {} not found", id));
  MOLDAU_TRY_ASSIGN(const std::string body, request("GET", fmt::format("/schemas/ids/{}", id)));
  return response_definition(values::parse_json(body).value_or(value()));
}

result<subject_version> registry_client::version_of(std::string_view subject, std::int32_t version) const {
  // A version that is named by its number may be a soft-deleted one that a schema refers to.
  const std::string which = version == -1 ? "latest" : fmt::format("{}?deleted=true", version);
  MOLDAU_TRY_ASSIGN(const std::string body,
                    request("GET", fmt::format("/subjects/{}/versions/{}", percent_encoded(subject), which)));
  return response_version(subject, body);
}

result<std::vector<dependency>> registry_client::dependencies_of(const definition& schema) const {
  return resolve_references(schema, [this](const reference& to) -> result<definition> {
    MOLDAU_TRY_ASSIGN(subject_version found, version_of(to.subject, to.version));
    return std::move(found.schema);
  });
}

}  // namespace moldau::schema
