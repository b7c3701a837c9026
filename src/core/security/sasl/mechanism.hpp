#pragma once

#include <array>
#include <optional>
#include <string_view>

namespace moldau::security::sasl {

enum class mechanism : unsigned char { plain, scram_sha_256, scram_sha_512, oauthbearer, gssapi };

inline constexpr std::array all_mechanisms{mechanism::plain, mechanism::scram_sha_256, mechanism::scram_sha_512,
                                           mechanism::oauthbearer, mechanism::gssapi};
/// For messages that list the choices.
inline constexpr std::string_view mechanism_names = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI";

/// The name in a SaslHandshake request: "SCRAM-SHA-256".
[[nodiscard]] constexpr std::string_view name(mechanism of) {
  constexpr std::array<std::string_view, 5> names{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"};
  return names[static_cast<std::size_t>(of)];
}

/// Names are compared exactly, as brokers do.
[[nodiscard]] constexpr std::optional<mechanism> parse_mechanism(std::string_view text) {
  for (const mechanism each : all_mechanisms) {
    if (name(each) == text) return each;
  }
  return std::nullopt;
}

[[nodiscard]] constexpr bool is_scram(mechanism of) {
  return of == mechanism::scram_sha_256 || of == mechanism::scram_sha_512;
}

}  // namespace moldau::security::sasl
