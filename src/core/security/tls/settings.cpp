#include "core/security/tls/settings.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <optional>

#include "core/base/nearest.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::security::tls {
namespace {

constexpr auto known_names = std::to_array<std::string_view>({
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.key.password",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
    "ssl.truststore.certificates",
    "ssl.protocol",
    "ssl.enabled.protocols",
    "ssl.cipher.suites",
    "ssl.endpoint.identification.algorithm",
    "ssl.client.auth",
    "ssl.keymanager.algorithm",
    "ssl.trustmanager.algorithm",
    "ssl.secure.random.implementation",
    // The broker reads these itself.
    "ssl.principal.mapping.rules",
    "ssl.allow.dn.changes",
    "ssl.allow.san.changes",
    // librdkafka's.
    "ssl.ca.location",
    "ssl.ca.pem",
    "ssl.certificate.location",
    "ssl.certificate.pem",
    "ssl.key.location",
    "ssl.key.pem",
    "ssl.crl.location",
    "ssl.curves.list",
    "ssl.sigalgs.list",
    "enable.ssl.certificate.verification",
});

constexpr auto unsupported_names = std::to_array<std::string_view>(
    {"ssl.provider", "ssl.providers", "ssl.engine.factory.class", "ssl.engine.location", "ssl.engine.id"});

std::string_view trim_blanks(std::string_view text) {
  const auto first = text.find_first_not_of(" \t\r\n");
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(" \t\r\n") - first + 1);
}

std::vector<std::string> split_at_commas(std::string_view text) {
  std::vector<std::string> items;
  while (!text.empty()) {
    const auto comma = std::min(text.find(','), text.size());
    if (const auto item = trim_blanks(text.substr(0, comma)); !item.empty()) items.emplace_back(item);
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return items;
}

class ssl_properties {
 public:
  ssl_properties(const property_map& all, std::string_view prefix) : all_(all), prefix_(prefix) {}

  [[nodiscard]] std::optional<std::string_view> find(std::string_view name) const {
    auto found = all_.find(fmt::format("{}{}", prefix_, name));
    if (found == all_.end()) found = all_.find(name);
    if (found == all_.end()) return std::nullopt;
    return trim_blanks(found->second);
  }
  [[nodiscard]] std::string text(std::string_view name) const { return std::string(find(name).value_or("")); }

  /// One setting under Java's name and under librdkafka's.
  [[nodiscard]] result<std::string> either(std::string_view java, std::string_view other) const {
    std::string first = text(java);
    std::string second = text(other);
    if (!first.empty() && !second.empty() && first != second) {
      return fail(errc::invalid_config, fmt::format("{} and {} mean the same: set only one of them", java, other));
    }
    return first.empty() ? second : first;
  }

  /// The index of the value among `choices`, or 0 if it isn't set.
  [[nodiscard]] result<std::size_t> choice(std::string_view name,
                                           std::initializer_list<std::string_view> choices) const {
    const std::string value = text(name);
    if (value.empty()) return 0;
    const auto* found =
        std::ranges::find_if(choices, [&](auto each) { return values::equal_ignoring_case(each, value); });
    if (found != choices.end()) return static_cast<std::size_t>(found - choices.begin());
    return fail(errc::invalid_config,
                fmt::format("{} is '{}', but must be one of {}", name, value, fmt::join(choices, ", ")));
  }

  [[nodiscard]] result<void> refuse_unknown() const {
    for (const auto& [key, value] : all_) {
      std::string_view name = key;
      if (name.starts_with(prefix_)) name.remove_prefix(prefix_.size());
      if (!is_property(name) || trim_blanks(value).empty()) continue;
      if (std::ranges::find(known_names, name) != known_names.end()) continue;
      if (std::ranges::find(unsupported_names, name) != unsupported_names.end()) {
        return fail(errc::invalid_config, fmt::format("{} isn't supported: TLS always comes from OpenSSL", key));
      }
      const std::string_view near = base::nearest(name, known_names);
      const std::string hint = near.empty() ? "" : fmt::format("; did you mean {}?", near);
      return fail(errc::invalid_config, fmt::format("{} isn't a TLS property{}", key, hint));
    }
    return {};
  }

 private:
  const property_map& all_;
  std::string_view prefix_;
};

result<void> read_protocols(const ssl_properties& given, settings& out) {
  if (const auto enabled = split_at_commas(given.text("ssl.enabled.protocols")); !enabled.empty()) {
    out.tls_1_2 = out.tls_1_3 = false;
    for (const std::string& name : enabled) {
      if (name == "TLSv1.2") {
        out.tls_1_2 = true;
      } else if (name == "TLSv1.3") {
        out.tls_1_3 = true;
      } else if (name != "TLSv1" && name != "TLSv1.1") {  // Old files list these; Java has disabled them too.
        return fail(errc::invalid_config,
                    fmt::format("ssl.enabled.protocols names '{}'; TLSv1.2 and TLSv1.3 are supported", name));
      }
    }
    if (!out.tls_1_2 && !out.tls_1_3) {
      return fail(errc::invalid_config, "ssl.enabled.protocols must include TLSv1.2 or TLSv1.3");
    }
  }
  MOLDAU_TRY_ASSIGN(const std::size_t protocol, given.choice("ssl.protocol", {"TLSv1.3", "TLSv1.2", "TLS", "SSL"}));
  out.client_prefers_tls_1_2 = protocol == 1;
  return {};
}

}  // namespace

std::span<const std::string_view> property_names() {
  return known_names;
}

bool is_property(std::string_view name) {
  return name.starts_with("ssl.") || name == "enable.ssl.certificate.verification";
}

result<settings> read_settings(const property_map& all, std::string_view prefix) {
  const ssl_properties given(all, prefix);
  MOLDAU_TRY(given.refuse_unknown());
  MOLDAU_TRY(given.choice("ssl.keystore.type", {"JKS", "PKCS12", "PEM"}));
  MOLDAU_TRY(given.choice("ssl.truststore.type", {"JKS", "PKCS12", "PEM", "JCEKS"}));
  MOLDAU_TRY(given.choice("ssl.keymanager.algorithm", {"SunX509", "NewSunX509", "PKIX"}));
  MOLDAU_TRY(given.choice("ssl.trustmanager.algorithm", {"PKIX", "SunX509", "SunPKIX", "X509"}));

  settings out;
  out.keystore_location = given.text("ssl.keystore.location");
  out.keystore_password = given.text("ssl.keystore.password");
  out.key_location = given.text("ssl.key.location");
  out.certificate_location = given.text("ssl.certificate.location");
  MOLDAU_TRY_ASSIGN(out.key_pem, given.either("ssl.keystore.key", "ssl.key.pem"));
  MOLDAU_TRY_ASSIGN(out.certificate_pem, given.either("ssl.keystore.certificate.chain", "ssl.certificate.pem"));
  out.key_password = given.text("ssl.key.password");
  MOLDAU_TRY_ASSIGN(out.truststore_location, given.either("ssl.truststore.location", "ssl.ca.location"));
  if (given.text("ssl.ca.location") == "probe") out.truststore_location.clear();
  out.truststore_password = given.text("ssl.truststore.password");
  MOLDAU_TRY_ASSIGN(out.truststore_pem, given.either("ssl.truststore.certificates", "ssl.ca.pem"));
  out.crl_location = given.text("ssl.crl.location");

  MOLDAU_TRY(read_protocols(given, out));
  out.cipher_suites = split_at_commas(given.text("ssl.cipher.suites"));
  out.curves = given.text("ssl.curves.list");
  out.signature_algorithms = given.text("ssl.sigalgs.list");

  MOLDAU_TRY_ASSIGN(const std::size_t verify, given.choice("enable.ssl.certificate.verification", {"true", "false"}));
  out.verify_certificate = verify == 0;
  constexpr std::string_view identification = "ssl.endpoint.identification.algorithm";
  MOLDAU_TRY_ASSIGN(const std::size_t algorithm, given.choice(identification, {"https", "none"}));
  // Java turns the check off with an empty value.
  out.verify_host_name = algorithm == 0 && !given.find(identification).value_or("https").empty();
  MOLDAU_TRY_ASSIGN(const std::size_t auth, given.choice("ssl.client.auth", {"none", "requested", "required"}));
  out.client_auth = static_cast<client_auth>(auth);
  return out;
}

}  // namespace moldau::security::tls
