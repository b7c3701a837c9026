#include "admin/cli/jaas_login.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_sources.hpp"
#include "core/config/text.hpp"
#include "core/config/users_file.hpp"
#include "core/security/sasl/jaas.hpp"

namespace moldau::cli {
namespace {

struct named_jaas_file {
  std::string path;
  std::string variable;
};

/// In the order in which Java lets these variables override one another.
std::optional<named_jaas_file> find_jaas_file() {
  for (const std::string variable : {"_JAVA_OPTIONS", "KAFKA_OPTS", "JDK_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS"}) {
    config::provider_sources sources;
    sources.environment = [&](const std::string&) { return io::provider_sources().environment(variable); };
    std::string path = config::jaas_file_in_kafka_opts(sources);
    if (!path.empty()) return named_jaas_file{std::move(path), variable};
  }
  return std::nullopt;
}

}  // namespace

void remove_replaced_login(client::properties& stored, const client::properties& typed) {
  const auto has_jaas_user = [](const client::properties& in) {
    return in.contains("sasl.jaas.config") && in.at("sasl.jaas.config").contains("username");
  };
  const auto is_typed = [&](const char* name) { return typed.contains(name) && !typed.at(name).empty(); };
  if (has_jaas_user(typed)) {
    stored.erase("sasl.username");
    stored.erase("sasl.password");
  } else if (is_typed("sasl.username") && is_typed("sasl.password") && has_jaas_user(stored)) {
    stored.erase("sasl.jaas.config");
  }
}

result<client::properties> with_jaas_login(client::properties given) {
  using security::sasl::login_module;
  const auto value_of = [&](const char* name) {
    const auto found = given.find(name);
    return found == given.end() ? std::string() : config::upper_case(config::trimmed(found->second));
  };
  const auto has = [&](const char* name) { return !value_of(name).empty(); };
  if (!value_of("security.protocol").starts_with("SASL_") || has("sasl.jaas.config")) return given;
  std::string mechanism = value_of(has("sasl.mechanism") ? "sasl.mechanism" : "sasl.mechanisms");
  const auto is_of_kerberos = [](const auto& one) { return one.first.starts_with("sasl.kerberos."); };
  if (mechanism.empty() && std::ranges::any_of(given, is_of_kerberos)) mechanism = "GSSAPI";
  const bool has_credentials = mechanism == "GSSAPI" ? has("sasl.kerberos.principal") || has("sasl.kerberos.keytab")
                               : mechanism == "OAUTHBEARER" ? has("sasl.oauthbearer.client.id") ||
                                                                  has("sasl.oauthbearer.client.credentials.client.id")
                                                            : has("sasl.username");
  if (has_credentials) return given;
  const auto note_ticket_cache = [&](std::string_view why) {
    if (mechanism == "GSSAPI") io::tell(fmt::format("moldau: {}, so the login is that of the ticket cache\n", why));
  };
  const auto file = find_jaas_file();
  if (!file) {
    if (has("sasl.username")) note_ticket_cache("Kerberos doesn't use sasl.username");
    return given;
  }
  const auto unusable = [&](std::string_view why) {
    return fail(errc::invalid_argument,
                fmt::format("can't log in with {}, the JAAS file in {}: {}", file->path, file->variable, why));
  };
  const auto text = io::read_file(file->path);
  if (!text) return unusable(text.error().message);
  const auto sections = security::sasl::parse_jaas_file(*text);
  if (!sections && text->contains("KafkaClient")) return unusable(sections.error().message);
  // The file may be meant for a server in the same environment.
  if (!sections || !sections->contains("KafkaClient")) {
    note_ticket_cache(fmt::format("the JAAS file {} has no section KafkaClient", file->path));
    return given;
  }

  const bool uses_kerberos = mechanism.empty() || mechanism == "GSSAPI";
  std::vector<security::sasl::jaas_entry> entries = sections->at("KafkaClient");
  std::erase_if(entries, [&](const auto& one) {
    return (one.kind() == login_module::kerberos) != uses_kerberos ||
           (one.kind() == login_module::oauthbearer) != (mechanism == "OAUTHBEARER");
  });
  if (entries.size() > 1) return unusable("its section KafkaClient has several login modules for this mechanism");
  if (!entries.empty()) {
    given["sasl.jaas.config"] = to_string(entries.front());
  } else if (mechanism == "GSSAPI") {
    return unusable("its section KafkaClient has no Krb5LoginModule");
  }
  return given;
}

}  // namespace moldau::cli
