#include "cli/jaas_login.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "cli/io/io.hpp"
#include "cli/io/io_sources.hpp"
#include "config/text.hpp"
#include "config/users_file.hpp"
#include "security/sasl/jaas.hpp"

namespace moldau::cli {

result<client::properties> with_jaas_login(client::properties given) {
  using security::sasl::login_module;
  const auto value_of = [&](const char* name) {
    const auto found = given.find(name);
    return found == given.end() ? std::string() : config::upper_case(config::trimmed(found->second));
  };
  if (!value_of("security.protocol").starts_with("SASL_")) return given;
  for (const char* name : {"sasl.jaas.config", "sasl.username", "sasl.kerberos.principal", "sasl.kerberos.keytab",
                           "sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id"}) {
    if (!value_of(name).empty()) return given;
  }
  const std::string path = config::jaas_file_in_kafka_opts(io::provider_sources());
  if (path.empty()) return given;
  const auto unusable = [&](std::string_view why) {
    return fail(errc::invalid_argument,
                fmt::format("can't log in with {}, the JAAS file in KAFKA_OPTS: {}", path, why));
  };
  const auto text = io::read_file(path);
  if (!text) return unusable(text.error().message);
  if (!text->contains("KafkaClient")) return given;
  const auto sections = security::sasl::parse_jaas_file(*text);
  if (!sections) return unusable(sections.error().message);
  if (!sections->contains("KafkaClient")) return given;

  std::string mechanism = value_of("sasl.mechanism");
  if (mechanism.empty()) mechanism = value_of("sasl.mechanisms");
  const bool uses_kerberos = mechanism.empty() || mechanism == "GSSAPI";
  std::vector<security::sasl::jaas_entry> entries = sections->at("KafkaClient");
  std::erase_if(entries, [&](const auto& one) {
    return (one.kind() == login_module::kerberos) != uses_kerberos ||
           (one.kind() == login_module::oauthbearer) != (mechanism == "OAUTHBEARER");
  });
  if (entries.size() > 1) return unusable("its section KafkaClient has several login modules for this mechanism");
  if (!entries.empty()) {
    given["sasl.jaas.config"] = to_string(entries.front());
  } else if (mechanism == "GSSAPI" || (uses_kerberos && !value_of("sasl.kerberos.service.name").empty())) {
    return unusable("its section KafkaClient has no Krb5LoginModule");
  }
  return given;
}

}  // namespace moldau::cli
