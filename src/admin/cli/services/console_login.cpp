#include "admin/cli/services/console_login.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "core/config/property_parser.hpp"
#include "core/config/text.hpp"
#include "core/security/oauth/url.hpp"

namespace moldau::cli {
namespace {

result<console::oidc_options> read_oidc_file(const std::string& path) {
  MOLDAU_TRY_ASSIGN(const std::string text, io::read_file(path));
  const config::parsed_properties parsed = config::parse_properties(text);
  if (!parsed.mistakes.empty()) return fail(errc::invalid_argument, config::to_text(parsed.mistakes, path));
  client::properties given;
  for (const config::property_line& line : parsed.properties) given[line.key] = line.value;
  MOLDAU_TRY_ASSIGN(const client::properties resolved, with_provided_values(std::move(given)));

  console::oidc_options out;
  std::string token = "access";
  const std::map<std::string_view, std::string*> fields = {
      {"issuer", &out.issuer}, {"client.id", &out.client_id},  {"client.secret", &out.client_secret},
      {"scope", &out.scope},   {"audience", &out.audience},    {"redirect.url", &out.redirect_url},
      {"token", &token},       {"user.claim", &out.user_claim}};
  const auto mistake = [&](std::string_view why) {
    return fail(errc::invalid_argument, fmt::format("{}: {}", path, why));
  };
  for (const auto& [name, value] : resolved) {
    if (const auto field = fields.find(name); field != fields.end()) {
      *field->second = value.substr(0, value.find_last_not_of(" \t") + 1);
    } else if (security::tls::is_property(name)) {
      out.http.ssl_properties[name] = value;
    } else {
      return mistake(fmt::format("there is no property '{}'", name));
    }
  }
  const auto issuer = security::oauth::parse_url(out.issuer);
  if (!issuer || issuer->scheme == security::oauth::url_scheme::file) return mistake("issuer must be an http(s) URL");
  if (out.client_id.empty()) return mistake("client.id is missing");
  if (token != "access" && token != "id") return mistake("token must be 'access' or 'id'");
  if (!out.redirect_url.empty() && !out.redirect_url.ends_with("/oidc/callback")) {
    return mistake("redirect.url must end with /oidc/callback");
  }
  if (const auto tls = security::tls::read_settings(out.http.ssl_properties); !tls) return mistake(tls.error().message);
  out.uses_id_token = token == "id";
  return out;
}

}  // namespace

std::vector<client::sasl_mechanism> password_mechanisms(const client::properties& of_client) {
  using enum client::sasl_mechanism;
  for (const char* name : {"sasl.mechanism", "sasl.mechanisms"}) {
    const auto found = of_client.find(name);
    const std::string chosen = found == of_client.end() ? "" : config::upper_case(found->second);
    if (chosen == "PLAIN") return {plain};
    if (chosen == "SCRAM-SHA-256") return {scram_sha_256, scram_sha_512};
  }
  return {scram_sha_512, scram_sha_256};
}

result<console::login_options> read_console_login(const console_arguments& given, client::properties& of_client) {
  console::login_options out;
  if (given.has_password_login) out.password_mechanisms = password_mechanisms(of_client);
  if (!given.oidc_file.empty()) {
    MOLDAU_TRY_ASSIGN(out.oidc, read_oidc_file(given.oidc_file));
  }
  if (!out.is_used()) return out;
  if (!given.users_file.empty()) return fail(errc::invalid_argument, "--users excludes --login and --oidc");
  // Without SASL the cluster would check no password, and everybody would get in.
  if (!config::upper_case(of_client["security.protocol"]).starts_with("SASL_")) {
    return fail(errc::invalid_argument, "--login and --oidc need security.protocol=SASL_SSL or SASL_PLAINTEXT");
  }
  std::erase_if(of_client, [](const auto& one) { return one.first.starts_with("sasl.mechanism"); });
  if (std::erase_if(of_client, [](const auto& one) { return one.first.starts_with("sasl."); }) > 0) {
    io::note("the sasl.* properties have no effect: the console uses each user's credentials");
  }
  // Each session replaces these. With them, a mistake in the other properties shows now.
  of_client.insert({{"sasl.mechanism", "SCRAM-SHA-512"}, {"sasl.username", "none"}, {"sasl.password", "none"}});
  MOLDAU_TRY_ASSIGN(client::client_options checked, client::client_options::from_properties(of_client));
  MOLDAU_TRY(client::admin::make(std::move(checked)));
  return out;
}

result<client::properties> read_registry_without_login(const context& in, const console::options& chosen) {
  if (!chosen.login.is_used() || chosen.registry_url.empty()) {
    return fail(errc::invalid_argument, "--registry-login needs --schema-registry, and --login or --oidc");
  }
  MOLDAU_TRY_ASSIGN(client::properties out, in.registry_properties());
  if (chosen.registry_url.contains('@') ||
      std::ranges::any_of(out, [](const auto& one) { return one.first.contains(".auth."); })) {
    return fail(errc::invalid_argument, "--registry-login excludes credentials of the console's own for the registry");
  }
  return out;
}

}  // namespace moldau::cli
